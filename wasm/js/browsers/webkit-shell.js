// A minimal browser on WebKitGTK, for GJS: `gjs -m webkit-shell.js PROFILE_DIRECTORY`. It does what WebKit's inspector
// protocol cannot, such as opening windows. Commands and events are lines of JSON. The shell exits when its input ends.
import GLib from "gi://GLib";
import Gio from "gi://Gio";
import Gtk from "gi://Gtk?version=3.0";
import WebKit from "gi://WebKit2?version=4.1";

const [profile] = ARGV;
const emit = (event, value) => print(JSON.stringify({ event, value }));

// The inspector cannot listen on port 0. This socket reserves a port, which the inspector binds with SO_REUSEADDR.
const reservation = Gio.Socket.new(Gio.SocketFamily.IPV4, Gio.SocketType.STREAM, Gio.SocketProtocol.TCP);
reservation.bind(Gio.InetSocketAddress.new_from_string("127.0.0.1", 0), true);
const inspector = `127.0.0.1:${reservation.get_local_address().get_port()}`;
GLib.setenv("WEBKIT_INSPECTOR_HTTP_SERVER", inspector, true);

Gtk.init(null);
const data = new WebKit.WebsiteDataManager({ baseDataDirectory: profile, baseCacheDirectory: profile });
const webContext = new WebKit.WebContext({ websiteDataManager: data });
const settings = new WebKit.Settings({
  enableDeveloperExtras: true,
  hardwareAccelerationPolicy: WebKit.HardwareAccelerationPolicy.NEVER,
});
const views = new Map();

webContext.connect("download-started", (_, download) => {
  const path = `${profile}/${GLib.uuid_string_random()}`;
  download.connect("decide-destination", (_, name) => {
    download.set_destination(GLib.filename_to_uri(path, null));
    const [id] = [...views].find(([, view]) => view === download.get_web_view());
    download.connect("finished", () => emit(`download ${id}`, { name, path }));
    return true;
  });
});

const loaded = (view) =>
  new Promise((resolve) => {
    view.connect("load-changed", (_, event) => event === WebKit.LoadEvent.FINISHED && resolve());
  });

const commands = {
  inspector: () => inspector,
  /** Opens a window with a process of its own. Its first URL identifies the window in all other commands. */
  open(url, { width, height }) {
    const view = new WebKit.WebView({ webContext, settings });
    views.set(url, view);
    new Gtk.Window({ child: view, defaultWidth: width, defaultHeight: height }).show_all();
    view.load_uri(url);
    return loaded(view);
  },
  back(id) {
    views.get(id).go_back();
    return loaded(views.get(id));
  },
  load: (id, url) => views.get(id).load_uri(url),
  resize: (id, { width, height }) => views.get(id).get_toplevel().resize(width, height),
  crash: (id) => views.get(id).terminate_web_process(),
  close: (id) => views.get(id).get_toplevel().destroy(),
  clearData: () => new Promise((resolve) => data.clear(WebKit.WebsiteDataTypes.ALL, 0, null, () => resolve())),
};

async function execute({ request, command, args }) {
  try {
    emit(request, { result: await commands[command](...args) });
  } catch (error) {
    emit(request, { error: `${command}: ${error}` });
  }
}

const input = new Gio.DataInputStream({ baseStream: new Gio.UnixInputStream({ fd: 0 }) });
Gio._promisify(Gio.DataInputStream.prototype, "read_line_async", "read_line_finish_utf8");
for (;;) {
  const [line] = await input.read_line_async(GLib.PRIORITY_DEFAULT, null);
  if (line === null) break;
  execute(JSON.parse(line));
}
