// Blocks calls to the serial port $PORT, and syncs of files, for as long as the test wants.
// A call waits while the file $GATES/CALL exists, and creates $GATES/in-CALL to show that.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static void mark(const char *state) {
  char path[4096];
  snprintf(path, sizeof path, "%s/in-%s", getenv("GATES"), state);
  mkdir(path, 0700);
}

static void pass_gate(const char *call) {
  char path[4096];
  snprintf(path, sizeof path, "%s/%s", getenv("GATES"), call);
  while (!access(path, F_OK)) {
    mark(call);
    usleep(10000);
  }
}

static int is_port(int fd) {
  struct stat port, file;
  return !fstat(fd, &file) && S_ISCHR(file.st_mode) && !stat(getenv("PORT"), &port) && file.st_rdev == port.st_rdev;
}

int open64(const char *path, int flags, mode_t mode) {
  if (!strcmp(path, getenv("PORT"))) pass_gate("open");
  return REAL(open64)(path, flags, mode);
}

ssize_t write(int fd, const void *bytes, size_t len) {
  if (is_port(fd)) {
    int is_exclusive = 0;
    ioctl(fd, TIOCGEXCL, &is_exclusive);
    mark(is_exclusive ? "exclusive-use" : "shared-use");
    pass_gate("write");
  }
  return REAL(write)(fd, bytes, len);
}

int close(int fd) {
  if (is_port(fd)) pass_gate("close");
  return REAL(close)(fd);
}

int fdatasync(int fd) {
  pass_gate("sync");
  return REAL(fdatasync)(fd);
}

// With $HARDWARE, the pseudo-terminal passes for a real port.
char *realpath(const char *path, char *resolved) {
  int is_hidden = getenv("HARDWARE") && !strcmp(path, getenv("PORT"));
  return REAL(realpath)(is_hidden ? getenv("GATES") : path, resolved);
}
