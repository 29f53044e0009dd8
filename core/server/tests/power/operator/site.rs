//! [`Site`]: three hosts, their volumes and their processes.

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut, RangeInclusive};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};
use std::{env, fmt, fs, iter, thread};

use raftbare_kit::process::Signal;
use raftbare_kit::{Process, Processes};
use raftbare_server::Tls;

use super::authority::Authority;
use super::binary::{Binary, Event, LINEAGES, Order, Standing, Writer};
use super::certificates;
use super::history::History;
use super::story::Setup;

pub(super) const HOSTS: RangeInclusive<u64> = 1..=3;
/// The host of the witness, if there is a witness.
pub(super) const WITNESS: u64 = 3;
/// A host that is in no peer list but its own.
pub(super) const OUTSIDER: u64 = 4;

/// A data directory.
#[derive(Debug, Default)]
pub(super) struct Volume {
    pub(super) path: PathBuf,
    /// The host that it belongs to, unless it only stands in for that host's volume.
    pub(super) owner: Option<u64>,
    pub(super) node: Option<u64>,
    pub(super) lineage: Option<u32>,
    /// It is destroyed, or the operator has moved it aside. Nobody uses it again.
    pub(super) is_gone: bool,
    pub(super) has_damaged_store: bool,
    pub(super) lacks_database: bool,
}

impl Volume {
    /// Returns the file that a node leaves when it learns of its removal.
    pub(super) fn removal_marker(&self) -> PathBuf {
        self.path.join("store/removed")
    }
}

#[derive(Debug, Default)]
pub(super) struct Host {
    /// An index into [`Site::volumes`].
    pub(super) volume: usize,
    pub(super) is_running: bool,
    pub(super) is_frozen: bool,
    pub(super) has_new_binary: bool,
    pub(super) had_new_binary: bool,
    pub(super) has_wrong_flag: bool,
    pub(super) has_bad_certificate: bool,
    pub(super) bugs: Vec<PathBuf>,
    /// The log of a process that has exited by itself, until the operator reads it.
    pub(super) last_words: Option<String>,
    /// How often a process has exited with this volume, and without a remedy that was possible.
    pub(super) refusals: u32,
    pub(super) standing: Standing,
    pub(super) serves: bool,
    /// The response to the last [`Order::Read`].
    pub(super) state: Option<Vec<u32>>,
}

pub(super) struct Site {
    pub(super) setup: Setup,
    pub(super) volumes: Vec<Volume>,
    pub(super) history: History,
    pub(super) allows_bootstrap: bool,
    pub(super) authority: Authority,
    /// The node ID in the servers' flag `--witness`.
    pub(super) witness_id: u64,
    pub(super) witness_join: Option<(u64, String)>,
    hosts: BTreeMap<u64, Host>,
    processes: Processes,
    serial: u32,
    journal: Vec<String>,
}

impl Site {
    /// Starts no process.
    pub(super) fn new(setup: Setup) -> Self {
        // The shim compares paths.
        let processes = Processes::new_in(&env::temp_dir().canonicalize().unwrap(), OUTSIDER);
        let mut this = Self {
            setup,
            volumes: Vec::new(),
            history: History::new(LINEAGES.start),
            allows_bootstrap: true,
            witness_id: 100,
            witness_join: None,
            hosts: (1..=OUTSIDER).map(|it| (it, Host::default())).collect(),
            authority: Authority::new(processes.dir(), "our authority"),
            processes,
            serial: 0,
            journal: Vec::new(),
        };
        for host in 1..=OUTSIDER {
            fs::create_dir(this.home(host)).unwrap();
            this.mount_empty(host).owner = Some(host);
            certificates::renew(&mut this, host);
        }
        this.volume(1).lineage = Some(LINEAGES.start);
        this
    }

    /// Adds a line to the story that a failure prints, with the time as in the nodes' logs.
    pub(super) fn note(&mut self, text: impl fmt::Display) {
        let text = text.to_string();
        if !self
            .journal
            .iter()
            .rev()
            .take(4)
            .any(|it| it.ends_with(&text))
        {
            let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs_f64();
            self.journal.push(format!(
                "{:02}:{:04.1} {text}",
                now as u64 / 60 % 60,
                now % 60.0
            ));
        }
    }

    /// Returns a higher number at each call.
    pub(super) fn serial(&mut self) -> u32 {
        self.serial += 1;
        self.serial
    }

    pub(super) fn servers(&self) -> RangeInclusive<u64> {
        1..=self.setup.servers()
    }

    pub(super) fn is_witness(&self, host: u64) -> bool {
        self.setup.has_witness && host == WITNESS
    }

    pub(super) fn is_awake(&self, host: u64) -> bool {
        self[host].is_running && !self[host].is_frozen
    }

    pub(super) fn address(&self, host: u64) -> String {
        self.processes.addresses[&host].clone()
    }

    pub(super) fn host_at(&self, address: &str) -> Option<u64> {
        HOSTS.into_iter().find(|it| self.address(*it) == address)
    }

    /// Returns the working directory of a host.
    pub(super) fn home(&self, host: u64) -> PathBuf {
        self.processes.data_dir(host)
    }

    /// Returns the link that `shim.c` reads.
    pub(super) fn disk_fault(&self, host: u64) -> PathBuf {
        self.home(host).join("fault")
    }

    pub(super) fn mounted(&self, host: u64) -> &Volume {
        &self.volumes[self[host].volume]
    }

    pub(super) fn volume(&mut self, host: u64) -> &mut Volume {
        let index = self[host].volume;
        &mut self.volumes[index]
    }

    /// Kills the host's process, and gives the host this volume. Another host that has the volume loses it.
    pub(super) fn mount(&mut self, host: u64, volume: usize) {
        if let Some(other) = (1..=OUTSIDER).find(|it| *it != host && self[*it].volume == volume) {
            self.mount_empty(other);
        }
        self.kill(host);
        (self[host].volume, self[host].refusals) = (volume, 0);
    }

    pub(super) fn mount_empty(&mut self, host: u64) -> &mut Volume {
        self.kill(host);
        let index = self.volumes.len();
        let path = self.processes.dir().join(format!("volume-{index}"));
        self.volumes.push(Volume {
            path,
            ..Volume::default()
        });
        (self[host].volume, self[host].refusals) = (index, 0);
        self.volume(host)
    }

    /// Gives up the host's volume for a new volume.
    pub(super) fn replace_volume(&mut self, host: u64) {
        self.volume(host).is_gone = true;
        self.mount_empty(host).owner = Some(host);
    }

    /// Once the cluster is healthy, each volume belongs to the host that has it, and all other volumes are discarded.
    pub(super) fn tidy_up(&mut self) {
        self.volumes.iter_mut().for_each(|it| it.is_gone = true);
        for host in HOSTS {
            let (Volume { path, node, .. }, lineage) =
                (self.mounted(host), Some(self.history.wanted));
            *self.volume(host) = Volume {
                path: path.clone(),
                owner: Some(host),
                node: *node,
                lineage,
                ..Volume::default()
            };
            self[host].refusals = 0;
        }
        self.mount_empty(OUTSIDER);
    }

    /// Names the lineage that begins on this host's volume.
    pub(super) fn begin_lineage(&mut self, host: u64) -> u32 {
        let name = LINEAGES.start + self.serial();
        *self.volume(host).lineage.insert(name)
    }

    /// Starts a new process, in place of a running process.
    pub(super) fn start(&mut self, host: u64) {
        self.kill(host);
        if self.mounted(host).is_gone {
            self.replace_volume(host);
        }
        let directory = self.mounted(host).path.clone();
        let binary = match self.is_witness(host) {
            true => Binary::Witness {
                address: self.address(host),
                directory: directory.clone(),
                join: self.witness_join.clone(),
                tls: certificates::files(self, host).map(|it| [it.ca, it.certificate, it.key]),
            },
            false => Binary::Server {
                arguments: self.arguments(host),
                has_sqlite: self.setup.has_sqlite,
                is_new: self[host].has_new_binary,
                writer: Writer {
                    first_number: LINEAGES.end + 100_000 * self.serial(),
                    lineage: self.mounted(host).lineage,
                },
            },
        };
        let mut command = binary.command();
        command
            .current_dir(self.home(host))
            .env("POWER_FAULT", self.disk_fault(host));
        command
            .env("POWER_DISK", &directory)
            .env("RAFTBARE_DATA_DIR", directory);
        if let Some(tls) = certificates::files(self, host) {
            command.env("RAFTBARE_TLS_CA", tls.ca);
            command.env("RAFTBARE_TLS_CERTIFICATE", tls.certificate);
            command.env("RAFTBARE_TLS_KEY", tls.key);
        }
        self.processes.start(host, &mut command);
        self[host].is_running = true;
    }

    fn arguments(&self, host: u64) -> Vec<String> {
        let is_outsider = host == OUTSIDER;
        let peers = if is_outsider {
            host..=host
        } else {
            self.servers()
        };
        let mut line = format!(
            "serve --peers {} --address {} --allow-bootstrap {}",
            Vec::from_iter(peers.map(|it| self.address(it))).join(","),
            self.address(host),
            self.allows_bootstrap || is_outsider
        );
        if self.setup.has_witness && !is_outsider {
            line += &format!(" --witness {}={}", self.witness_id, self.address(WITNESS));
        }
        if self.setup.holds_upgrades {
            line += " --hold-upgrades";
        }
        // The flag is wrong because it needs TLS.
        if self[host].has_wrong_flag {
            line += " --remote-admin";
        }
        line.split(' ').map(String::from).collect()
    }

    pub(super) fn install(&mut self, host: u64, is_new: bool) {
        self[host].has_new_binary = is_new;
        self[host].had_new_binary |= is_new;
        self.stop(host);
        self.start(host);
    }

    pub(super) fn kill(&mut self, host: u64) {
        self.end(host, Signal::KILL);
    }

    pub(super) fn stop(&mut self, host: u64) {
        self.set_frozen(host, false);
        self.end(host, Signal::TERM);
    }

    /// Like a service manager, it kills a process that does not end in time.
    fn end(&mut self, host: u64, signal: Signal) {
        if self[host].is_running {
            let process = &mut self.processes[host];
            process.signal(signal);
            for _ in (0..200).take_while(|_| process.status().is_none()) {
                thread::sleep(Duration::from_millis(10));
            }
            process.signal(Signal::KILL);
            process.wait();
            self.poll();
        }
        self[host].last_words = None;
    }

    pub(super) fn set_frozen(&mut self, host: u64, is_frozen: bool) {
        if self[host].is_running {
            self.processes[host].signal(if is_frozen {
                Signal::STOP
            } else {
                Signal::CONT
            });
            self[host].is_frozen = is_frozen;
        }
    }

    pub(super) fn order(&mut self, host: u64, order: &Order) {
        if self[host].is_running {
            self.processes[host].send_line(&serde_json::to_string(order).unwrap());
        }
    }

    /// Takes note of the output and the exits of the processes.
    pub(super) fn poll(&mut self) {
        for (&id, host) in self.hosts.iter_mut().filter(|it| it.1.is_running) {
            let (process, volume) = (&mut self.processes[id], &mut self.volumes[host.volume]);
            let has_exited = process.status().is_some();
            while let Some(line) = process.next_line() {
                match serde_json::from_str(&line).expect(&line) {
                    Event::Status(standing) => {
                        host.standing = standing;
                        volume.node = Some(standing.id).filter(|it| *it != 0).or(volume.node);
                    }
                    Event::Serves { lineage } => {
                        (host.serves, volume.lineage, volume.lacks_database) =
                            (true, Some(lineage), false);
                    }
                    Event::Acknowledged { lineage, number } => {
                        self.history.acknowledge(lineage, number);
                    }
                    Event::State(state) => host.state = Some(state),
                }
            }
            if has_exited {
                (host.is_running, host.is_frozen, host.serves) = (false, false, false);
                (host.standing, host.last_words) = (Standing::default(), Some(process.log()));
            }
        }
    }

    /// Lets time pass until `holds`, but not much longer than `millis`. Returns whether it holds.
    pub(super) fn pass(&mut self, millis: u64, holds: impl Fn(&Self) -> bool) -> bool {
        (0..=millis / 20).any(|_| {
            thread::sleep(Duration::from_millis(20));
            self.poll();
            holds(self)
        })
    }

    /// Runs a command line on a host, with its placeholders filled in. Returns its output, or its error.
    pub(super) fn run(&mut self, host: u64, line: &str) -> Result<String, String> {
        let (directory, serial) = (self.mounted(host).path.display().to_string(), self.serial());
        let tls = certificates::files(self, host);
        let file = |pick: fn(&Tls) -> &PathBuf| pick(tls.as_ref().unwrap()).display().to_string();
        let words = shlex::split(line)
            .unwrap()
            .into_iter()
            .map(|word| match &*word {
                "DATA_DIR" | "NEW_DATA_DIR" => directory.clone(),
                "BACKUP_FILE" if line.contains(" restore ") => self.history.backup.clone(),
                "BACKUP_FILE" => format!("backup-{serial}"),
                "CA_FILE" => file(|it| &it.ca),
                "CERTIFICATE_FILE" => file(|it| &it.certificate),
                "KEY_FILE" => file(|it| &it.key),
                _ => word,
            });
        let mut command = Binary::Ctl(words.collect()).command();
        command
            .current_dir(self.processes.dir())
            .env("RAFTBARE_DATA_DIR", directory);
        let mut process = Process::start(&mut command);
        let code = process.wait().code();
        self.poll();
        if let Some(0 | 4 | 5) = code {
            return Ok(iter::from_fn(|| process.next_line()).collect());
        }
        self.note(format_args!(
            "  `{line}` fails on host {host}: {}",
            process.log().trim()
        ));
        Err(process.log())
    }
}

impl Index<u64> for Site {
    type Output = Host;

    fn index(&self, host: u64) -> &Host {
        &self.hosts[&host]
    }
}

impl IndexMut<u64> for Site {
    fn index_mut(&mut self, host: u64) -> &mut Host {
        self.hosts.get_mut(&host).unwrap()
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if thread::panicking() {
            let story = format!(
                "hosts: {:?}\n{}\n",
                self.processes.addresses,
                self.journal.join("\n")
            );
            eprint!("{story}");
            let _ = fs::write(self.processes.dir().join("story.log"), story);
        }
    }
}
