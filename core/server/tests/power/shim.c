// Preloaded into a node. It records the changes below the directory POWER_DISK in the file POWER_RECORD, and lets calls fail.
//
// No fsync reaches the real disk: the record says what is durable. `record.rs` reads it, and notices if a change is missing.
// The symbolic link POWER_FAULT can point to "ERRNO KIND PATTERN". Calls of this kind then fail for the files whose names
// match. With ERRNO 0, the process is killed before the call.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

enum { NEW_FILE = 'F', NEW_DIRECTORY = 'D', RENAME = 'R', REMOVE = 'U', WRITE = 'W', SET_LEN = 'L', SYNC = 'S', READ = 'G' };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static const char *disk, *fault;
static int record = -1;

__attribute__((constructor)) static void start(void) {
    disk = getenv("POWER_DISK");
    fault = getenv("POWER_FAULT");
    const char *path = getenv("POWER_RECORD");
    if (path && (record = REAL(open64)(path, O_WRONLY | O_APPEND | O_CLOEXEC)) < 0) abort();
}

static int is_on_disk(const char *path) { return disk && !strncmp(path, disk, strlen(disk)); }

// Finds the path of an open file, and returns whether it is recorded.
static int find(int fd, char path[PATH_MAX]) {
    char link[32];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t len = readlink(link, path, PATH_MAX - 1);
    path[len < 0 ? 0 : len] = 0;
    return is_on_disk(path);
}

static uint64_t inode(const char *path) {
    struct stat it;
    return stat(path, &it) ? 0 : it.st_ino;
}

static uint64_t inode_of(int fd) {
    struct stat it;
    return fstat(fd, &it) ? 0 : it.st_ino;
}

static const char *name(const char *path) { return strrchr(path, '/') + 1; }
static uint64_t parent(const char *path) { return inode(dirname(strdupa(path))); }

// A call and its note are one step for other threads, and for the test, which locks the record before it kills a node.
static void lock(void) {
    pthread_mutex_lock(&mutex);
    while (record >= 0 && flock(record, LOCK_EX)) {}
}

static long unlock(long result) {
    int error = errno;
    if (record >= 0) flock(record, LOCK_UN);
    pthread_mutex_unlock(&mutex);
    errno = error;
    return result;
}

static void note(int kind, uint64_t first, uint64_t second, const void *bytes, size_t len) {
    uint64_t head[] = {kind, first, second, len};
    struct iovec parts[] = {{head, sizeof head}, {(void *)bytes, len}};
    if (record >= 0 && writev(record, parts, 2) != (ssize_t)(sizeof head + len)) abort();
}

static void note_name(int kind, const char *path) { note(kind, parent(path), inode(path), name(path), strlen(name(path))); }

// Returns whether the test lets this call fail. The caller has the lock.
static int fails(int kind, const char *path) {
    char text[128] = {0}, wanted, pattern[128];
    int error;
    if (!fault || readlink(fault, text, sizeof text - 1) < 0) return 0;
    if (sscanf(text, "%d %c %s", &error, &wanted, pattern) != 3) abort();
    if (wanted != kind || fnmatch(pattern, name(path), 0)) return 0;
    if (!error) raise(SIGKILL);
    errno = error;
    return 1;
}

int open64(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    mode_t mode = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    if (!is_on_disk(path)) return REAL(open64)(path, flags, mode);
    lock();
    int is_new = !inode(path), fd = REAL(open64)(path, flags, mode);
    if (fd >= 0 && is_new) note_name(NEW_FILE, path);
    else if (fd >= 0 && (flags & O_TRUNC)) note(SET_LEN, inode(path), 0, "", 0);
    return unlock(fd);
}

int mkdir(const char *path, mode_t mode) {
    if (!is_on_disk(path)) return REAL(mkdir)(path, mode);
    lock();
    int result = REAL(mkdir)(path, mode);
    if (!result) note_name(NEW_DIRECTORY, path);
    return unlock(result);
}

int unlink(const char *path) {
    if (!is_on_disk(path)) return REAL(unlink)(path);
    lock();
    int result = fails(REMOVE, path) ? -1 : REAL(unlink)(path);
    if (!result) note_name(REMOVE, path);
    return unlock(result);
}

int rename(const char *from, const char *to) {
    if (!is_on_disk(to)) return REAL(rename)(from, to);
    char names[2 * NAME_MAX + 2];
    int len = snprintf(names, sizeof names, "%s/%s", name(from), name(to));
    lock();
    int result = fails(RENAME, to) ? -1 : REAL(rename)(from, to);
    if (!result) note(RENAME, parent(from), parent(to), names, len);
    return unlock(result);
}

ssize_t pwrite64(int fd, const void *bytes, size_t len, off64_t offset) {
    char path[PATH_MAX];
    if (!find(fd, path)) return REAL(pwrite64)(fd, bytes, len, offset);
    lock();
    ssize_t written = fails(WRITE, path) ? -1 : REAL(pwrite64)(fd, bytes, len, offset);
    if (written > 0) note(WRITE, inode_of(fd), offset, bytes, written);
    return unlock(written);
}

ssize_t write(int fd, const void *bytes, size_t len) {
    char path[PATH_MAX];
    if (!find(fd, path)) return REAL(write)(fd, bytes, len);
    lock();
    ssize_t written = fails(WRITE, path) ? -1 : REAL(write)(fd, bytes, len);
    if (written > 0) note(WRITE, inode_of(fd), lseek64(fd, 0, SEEK_CUR) - written, bytes, written);
    return unlock(written);
}

ssize_t pread64(int fd, void *bytes, size_t len, off64_t offset) {
    char path[PATH_MAX];
    if (!fault || !find(fd, path)) return REAL(pread64)(fd, bytes, len, offset);
    lock();
    return unlock(fails(READ, path)) ? -1 : REAL(pread64)(fd, bytes, len, offset);
}

int ftruncate64(int fd, off64_t len) {
    char path[PATH_MAX];
    if (!find(fd, path)) return REAL(ftruncate64)(fd, len);
    lock();
    int result = REAL(ftruncate64)(fd, len);
    if (!result) note(SET_LEN, inode_of(fd), len, "", 0);
    return unlock(result);
}

// It takes a moment, as on a disk. Bytes that other threads write in its second half are not durable afterwards.
int fsync(int fd) {
    char path[PATH_MAX];
    if (!find(fd, path)) return 0;
    usleep(500);
    lock();
    int result = fails(SYNC, path) ? -1 : 0;
    if (!result) note(SYNC, inode_of(fd), 0, "", 0);
    usleep(unlock(result) ? 0 : 500);
    return result;
}

// SQLite and Rust's library use different names for the same calls.
int fdatasync(int fd) { return fsync(fd); }
int open(const char *path, int flags, ...) __attribute__((alias("open64")));
ssize_t pwrite(int fd, const void *bytes, size_t len, off_t offset) { return pwrite64(fd, bytes, len, offset); }
ssize_t pread(int fd, void *bytes, size_t len, off_t offset) { return pread64(fd, bytes, len, offset); }
int ftruncate(int fd, off_t len) { return ftruncate64(fd, len); }
