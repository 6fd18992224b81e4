// The jobs of the guest's owner and Pods. Each ends after two hours.
//
//   work hold MIB    use this much memory
//   work fork COUNT  start this many processes, and keep trying while that fails
//   work map FILE    map an open file once a second, as a loader of data does
//   work spin SECS   keep a processor busy, and end after this time
#define _GNU_SOURCE
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { PAGE = 4096, STACK = 2 * PAGE, LIFETIME = 7200 };

static void hold(long bytes) {
    volatile char *memory = malloc(bytes);
    if (!memory) exit(1);
    for (long offset = 0; offset < bytes; offset += PAGE) memory[offset] = 0;
}

static int idle(void *unused) { return sleep(LIFETIME); }

// The children share this process's memory, because page tables of their own are very slow under emulation.
static void start_processes(long count) {
    char *stacks = malloc(count * STACK);
    if (!stacks) exit(1);
    while (count > 0) {
        if (clone(idle, stacks + count * STACK, CLONE_VM | SIGCHLD, NULL) > 0) count--;
        else usleep(50000);
    }
}

// On NFS, mmap asks the server while it holds the lock that every reader of this process's command line needs.
static void map(const char *path) {
    int file = open(path, O_RDONLY);
    if (file < 0) exit(1);
    for (;; sleep(1)) munmap(mmap(NULL, PAGE, PROT_READ, MAP_SHARED, file, 0), PAGE);
}

// The guest's clock counts instructions. These cost the emulation nothing, so the clock does not fall behind.
static void spin(long seconds) {
    alarm(seconds);
    for (;;) __asm__ volatile(".rept 12; nop; .endr");
}

int main(int count, char **words) {
    if (count != 3) return 2;
    alarm(LIFETIME);
    if (!strcmp(words[1], "hold")) hold(atol(words[2]) << 20);
    else if (!strcmp(words[1], "fork")) start_processes(atol(words[2]));
    else if (!strcmp(words[1], "map")) map(words[2]);
    else if (!strcmp(words[1], "spin")) spin(atol(words[2]));
    else return 2;
    sleep(LIFETIME);
}
