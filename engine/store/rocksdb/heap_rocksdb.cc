/*
 * heap_rocksdb.cc - the operators new and delete of the program, whose only C++ is RocksDB. See "Long rows" in docs/internals/memory.md.
 *
 * RocksDB has no limit on the copies that it keeps of long rows. Its MemoryAllocator interface would cover the blocks that it reads, but
 * not its read-ahead, batches, memtables, keys or the buffers of a new file. So every long allocation is offered to the spool here.
 *
 * RocksDB also calls malloc_usable_size for what it got from new. It is linked statically, and the linker redirects those calls.
 * The operators for over-aligned types are not replaced: they pair only with each other.
 */
#include "engine/store/rocksdb/heap_rocksdb.h"

#include "base/spool_block.h"

#include <cstdlib>
#include <new>

/* Clang's ThreadSanitizer links its own operators. With GCC, a weak one could lose to that of the static C++ library. */
#ifdef __clang__
#define REPLACEMENT [[gnu::weak]]
#else
#define REPLACEMENT
#endif

namespace
{

constexpr size_t LONG_BYTES = 300 << 10; /* more than a block of a memtable's arena (store.c) */

thread_local bool is_lasting;

void *allocate(size_t bytes)
{
    void *const block = bytes >= LONG_BYTES ? spool_block_new(bytes, is_lasting) : nullptr;

    return block != nullptr ? block : malloc(bytes != 0 ? bytes : 1);
}

void *allocate_or_throw(size_t bytes)
{
    void *const pointer = allocate(bytes);

    if (pointer == nullptr)
        throw std::bad_alloc();
    return pointer;
}

void release(void *pointer)
{
    if (!spool_block_is_possible(pointer) || !spool_block_free(pointer))
        free(pointer);
}

} /* namespace */

extern "C" void heap_rocksdb_set_lasting(bool on)
{
    is_lasting = on;
}

extern "C" size_t usable_size_in_allocator(void *pointer) __asm__("__real_malloc_usable_size");
extern "C" size_t usable_size(void *pointer) __asm__("__wrap_malloc_usable_size");

extern "C" size_t usable_size(void *pointer)
{
    const size_t bytes = spool_block_is_possible(pointer) ? spool_block_size(pointer) : 0;

    return bytes != 0 ? bytes : usable_size_in_allocator(pointer);
}

REPLACEMENT void *operator new(size_t bytes)
{
    return allocate_or_throw(bytes);
}

REPLACEMENT void *operator new[](size_t bytes)
{
    return allocate_or_throw(bytes);
}

REPLACEMENT void *operator new(size_t bytes, const std::nothrow_t &) noexcept
{
    return allocate(bytes);
}

REPLACEMENT void *operator new[](size_t bytes, const std::nothrow_t &) noexcept
{
    return allocate(bytes);
}

REPLACEMENT void operator delete(void *pointer) noexcept
{
    release(pointer);
}

REPLACEMENT void operator delete[](void *pointer) noexcept
{
    release(pointer);
}

REPLACEMENT void operator delete(void *pointer, size_t) noexcept
{
    release(pointer);
}

REPLACEMENT void operator delete[](void *pointer, size_t) noexcept
{
    release(pointer);
}

REPLACEMENT void operator delete(void *pointer, const std::nothrow_t &) noexcept
{
    release(pointer);
}

REPLACEMENT void operator delete[](void *pointer, const std::nothrow_t &) noexcept
{
    release(pointer);
}
