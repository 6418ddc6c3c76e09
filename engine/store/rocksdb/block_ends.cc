/*
 * block_ends.cc - see block_ends.h.
 */
#include "engine/store/rocksdb/block_ends.h"

#include "engine/store/rocksdb/rocksdb_structs.h"

#include <rocksdb/flush_block_policy.h>

#include <memory>

namespace
{

using BySize = rocksdb::FlushBlockBySizePolicyFactory;

constexpr size_t KEY_TRAILER_BYTES = 8; /* the sequence number and type that RocksDB appends to a key */

class Policy : public rocksdb::FlushBlockPolicy
{
  public:
    Policy(const rocksdb::BlockBasedTableOptions &table, const rocksdb::BlockBuilder &block, block_ends_collection *collection_of)
        : usual(BySize::NewFlushBlockPolicy(BLOCK_BYTES, table.block_size_deviation, block)),
          grown(BySize::NewFlushBlockPolicy(BLOCK_COLLECTION_BYTES, table.block_size_deviation, block)), collection_of(collection_of)
    {
    }

    /* Returns whether the block ends before this row. */
    bool Update(const rocksdb::Slice &key, const rocksdb::Slice &value) override
    {
        const uint64_t collection = collection_of(key.data(), key.size() - KEY_TRAILER_BYTES);
        const bool continues = collection != 0 && collection == last_collection;
        const bool is_long = key.size() + value.size() >= BLOCK_BYTES;
        const bool ends = is_long ? has_rows : (continues && may_grow ? grown : usual)->Update(key, value);

        may_grow = !is_long && (!continues || (may_grow && !ends));
        last_collection = collection;
        has_rows = true;
        return ends;
    }

  private:
    const std::unique_ptr<FlushBlockPolicy> usual, grown;
    block_ends_collection *const collection_of;
    uint64_t last_collection = 0;
    bool may_grow = false; /* the last row's collection began in this block */
    bool has_rows = false;
};

class Policies : public rocksdb::FlushBlockPolicyFactory
{
  public:
    explicit Policies(block_ends_collection *collection_of) : collection_of(collection_of)
    {
    }

    const char *Name() const override
    {
        return "BlockEnds";
    }

    rocksdb::FlushBlockPolicy *NewFlushBlockPolicy(const rocksdb::BlockBasedTableOptions &table,
                                                   const rocksdb::BlockBuilder &block) const override
    {
        return new Policy(table, block, collection_of);
    }

  private:
    block_ends_collection *const collection_of;
};

} /* namespace */

extern "C" void block_ends_install(rocksdb_block_based_table_options_t *table, block_ends_collection *collection_of)
{
    table->rep.block_size = BLOCK_BYTES;
    table->rep.flush_block_policy_factory = std::make_shared<Policies>(collection_of);
}
