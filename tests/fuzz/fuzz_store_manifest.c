/*
 * fuzz_store_manifest.c - any bytes can be scanned as a manifest, and the records in front of a bad header are found in order.
 */
#include "engine/store/rocksdb/manifest.h"

#include "base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct manifest_scan scan_of(const uint8_t *data, size_t size)
{
    struct file_order order = {0};
    struct manifest_scan scan = {.order = &order};

    for (size_t at = 0; at < size; at += MANIFEST_BLOCK_BYTES)
        manifest_scan_block(&scan, slice_of(data + at, size - at < MANIFEST_BLOCK_BYTES ? size - at : MANIFEST_BLOCK_BYTES));
    file_order_apply(&order, slice_of(data, size)); /* also as one record, because few mutations keep a checksum */
    check(!file_order_needs_epochs(&order) || order.files.size > 0);
    file_order_fini(&order);
    buf_free(&scan.record);
    scan.order = NULL;
    return scan;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct manifest_scan scan = scan_of(data, size);

    check(scan.broken ? scan.offset < size : scan.offset == size && !scan.damaged);
    check(!scan_of(data, scan.offset).broken);
    return 0;
}
