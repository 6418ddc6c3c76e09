/*
 * copy_fork.c - compares the last part of each run that both sides have.
 *
 * Every frame holds the time at which it was written, so two logs differ in all frames after their fork, even if the commands are the same.
 * One segment is therefore downloaded for each run that has changed. Frames are compared, and not files, because a node may archive the
 * same frames again in other pieces.
 */
#include "tools/snapshot/maintain/copy_fork.h"

#include "persistence/atomic_file.h"
#include "persistence/encrypted/encrypted_vfs.h"
#include "persistence/s3/s3_vfs.h"
#include "persistence/segment.h"

enum { DAMAGED_SEGMENTS_MAX = 4 }; /* so many are passed over in the search for one that can be compared */

struct side {
    const struct listing *listing;
    struct vfs *vfs;
    const char *path;
};

struct reader {
    struct segment segment;
    uint64_t offset;
    struct frame frame; /* the last one that was read */
};

static bool exists(const struct object *segment)
{
    return segment->name[0] != '\0';
}

static enum err reader_open(const struct side *side, const struct object *o, struct reader *out)
{
    char folder[VFS_PATH_MAX];

    *out = (struct reader){.offset = SEGMENT_HEADER_BYTES, .frame.end = listing_position(o)};
    vfs_path(folder, side->path, o->name);
    *strrchr(folder, '/') = '\0';
    return segment_open(side->vfs, folder, strrchr(o->name, '/') + 1, &out->segment);
}

/* Reads on to the frame that holds the byte after `position`. */
static enum err reader_seek(struct reader *r, lsn_t position)
{
    while (r->frame.end <= position) {
        TRY(segment_frame(&r->segment, r->offset, r->frame.end, &r->frame));
        r->offset += r->frame.bytes.size;
    }
    return OK;
}

static enum err frames_compare(struct reader *a, struct reader *b, bool *differ)
{
    lsn_t at = a->frame.end > b->frame.end ? a->frame.end : b->frame.end;

    for (; at < a->segment.sealed_end && at < b->segment.sealed_end && !*differ; at = a->frame.end) {
        TRY(reader_seek(a, at));
        TRY(reader_seek(b, at));
        *differ = !slice_equal(a->frame.bytes, b->frame.bytes);
    }
    return OK;
}

/* Compares a segment with the last one of the other side that begins before its end. */
static enum err segment_compare(const struct side *own, const struct object *segment, const struct side *other, bool *differ)
{
    const struct object *match = listing_last_segment(other->listing, segment);
    struct reader a, b;
    enum err e = OK;

    TRY(reader_open(own, segment, &a));
    while (exists(match) && listing_position(match) >= a.segment.sealed_end)
        match = listing_segment_before(other->listing, match);
    if (exists(match) && (e = reader_open(other, match, &b)) == OK) {
        e = frames_compare(&a, &b, differ);
        segment_close(&b.segment);
    }
    segment_close(&a.segment);
    return e;
}

static enum err run_compare(const struct side sides[2], const struct object *run, bool *differ)
{
    const struct object *last[2] = {listing_last_segment(sides[0].listing, run), listing_last_segment(sides[1].listing, run)};
    int shorter = strcmp(last[1]->name, last[0]->name) < 0;
    const struct object *segment = last[shorter];

    for (int damaged = 0; exists(segment) && damaged <= DAMAGED_SEGMENTS_MAX; damaged++) {
        enum err e = segment_compare(&sides[shorter], segment, &sides[!shorter], differ);

        if (e != ERR_CORRUPT && e != ERR_NOT_FOUND) /* the copy itself reports or repairs damage */
            return e;
        segment = listing_segment_before(sides[shorter].listing, segment);
    }
    return OK;
}

static bool headers_differ(struct slice a, struct slice b)
{
    return a.size > 0 && b.size > 0 && encrypted_has_header(a) && encrypted_has_header(b) &&
           memcmp(a.data, b.data, ENCRYPTED_HEADER_BYTES) != 0;
}

/* Without the key, the last segment that both sides have must be the same file. Its header shows that, because it has a random salt. */
static enum err run_compare_opaque(const struct side sides[2], const struct object *run, bool *differ)
{
    const struct object *segment = listing_last_segment(sides[0].listing, run);
    struct buf files[2] = {{0}};
    enum err e = OK;

    while (exists(segment) && listing_find(sides[1].listing, segment) == NULL)
        segment = listing_segment_before(sides[0].listing, segment);
    for (int i = 0; i < 2 && exists(segment) && e == OK; i++)
        e = atomic_file_read(sides[i].vfs, sides[i].path, segment->name, SEGMENT_RAW_BYTES_MAX, &files[i]);
    *differ = e == OK && headers_differ(buf_slice(&files[0]), buf_slice(&files[1]));
    buf_free(&files[0]);
    buf_free(&files[1]);
    return e;
}

/* The text of a run has the time of its last round, so it differs after a fork. */
static bool is_unchanged(const struct copy_sides *sides, const struct object *last)
{
    const struct object *ours = listing_of_run(sides->runs, last, ".run"), *theirs = listing_of_run(sides->to, last, ".run");

    return ours != NULL && theirs != NULL && slice_equal(buf_slice(&ours->text), buf_slice(&theirs->text)) &&
           strcmp(listing_last_segment(sides->to, last)->name, last->name) == 0;
}

static enum err runs_compare(const struct copy_sides *sides, const struct side pair[2])
{
    for (size_t i = 0; i < sides->from->count; i++) {
        const struct object *o = &sides->from->all[i];
        bool differ = false;

        if (o->kind != KIND_SEGMENT || listing_last_segment(sides->from, o) != o || is_unchanged(sides, o))
            continue;
        TRY(sides->opaque ? run_compare_opaque(pair, o, &differ) : run_compare(pair, o, &differ));
        if (differ)
            return err_set(ERR_CORRUPT,
                           "nothing was copied, because the two sides %s different writes in %.*s, as after the rollback of a "
                           "machine. %s",
                           sides->opaque ? "may have" : "have", (int)(strrchr(o->name, '/') - o->name), o->name,
                           sides->opaque ? "Add --key-file to compare them" : "Copy to a new location, so that both histories are kept");
    }
    return OK;
}

enum err copy_fork_check(const struct copy_sides *sides, const struct listing *folder, const struct listing *bucket)
{
    const struct key *key = repository_key(sides->folder);
    struct side pair[2] = {{folder, repository_vfs(sides->folder), repository_path(sides->folder)}, {bucket, NULL, repository_s3.url}};
    struct vfs *bare, *decrypting;
    enum err e;

    TRY(s3_vfs_open(&repository_s3, &bare));
    decrypting = key != NULL ? encrypted_vfs_new(bare, key) : NULL;
    pair[1].vfs = decrypting != NULL ? decrypting : bare;
    e = runs_compare(sides, pair);
    encrypted_vfs_free(decrypting);
    s3_vfs_close(bare);
    return e;
}
