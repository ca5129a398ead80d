/* A plugin for qemu-user that adds up the instructions of the emulated program in the first eight
 * bytes of $INSTRUCTIONS_FILE. Debian 12 has no qemu-plugin.h, so its few lines stand here. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>

size_t qemu_plugin_tb_n_insns(const void* block);
void qemu_plugin_register_vcpu_tb_trans_cb(uint64_t id, void (*)(uint64_t, void*));
void qemu_plugin_register_vcpu_tb_exec_cb(void* block, void (*)(unsigned, void*), int, void*);

int qemu_plugin_version = PLUGIN_VERSION;
static uint64_t* count;

static void add_block(unsigned processor, void* size) {
    __atomic_fetch_add(count, (uintptr_t)size, __ATOMIC_RELAXED);
}

static void watch_block(uint64_t id, void* block) {
    qemu_plugin_register_vcpu_tb_exec_cb(block, add_block, 0, (void*)qemu_plugin_tb_n_insns(block));
}

int qemu_plugin_install(uint64_t id, const void* about, int word_count, char** words) {
    const int file = open(getenv("INSTRUCTIONS_FILE"), O_RDWR);
    count = mmap(NULL, sizeof *count, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    qemu_plugin_register_vcpu_tb_trans_cb(id, watch_block);
    return count == MAP_FAILED;
}
