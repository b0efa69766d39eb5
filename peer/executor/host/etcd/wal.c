/*
 * The format is the same from etcd 3.0 on. A file is a sequence of frames: 8 bytes of length, a record in
 * protobuf, and padding to a multiple of 8. Each record has the CRC-32C of all data up to and including its
 * own.
 */
#include "peer/executor/host/etcd/wal.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "peer/base/file.h"

#define LENGTH_BYTES  8
#define PADDING_SHIFT 56
#define PADDING_FLAG  0x80
#define SECTOR_BYTES  512
#define FRAME_BYTES   64 /* of a state, with three numbers of ten bytes */
#define CASTAGNOLI    0x82f63b78U

enum { WIRE_VARINT = 0, WIRE_BYTES = 2 };
enum { RECORD_TYPE = 1, RECORD_CRC, RECORD_DATA };
enum { TYPE_ENTRY = 2, TYPE_STATE, TYPE_CRC };
enum { ENTRY_TERM = 2, ENTRY_INDEX, ENTRY_DATA };
enum { STATE_TERM = 1, STATE_VOTE, STATE_COMMIT };

struct bytes {
    const uint8_t *at;
    size_t count;
};

/* A record, an entry or a state: numbers, and at most one string of bytes. */
struct message {
    uint64_t number[ENTRY_DATA + 1]; /* by field */
    struct bytes data;
};

struct log {
    uint64_t last_index, last_term;
    struct message state;
    uint32_t crc;
    size_t end; /* of the last whole frame in the current file */
    bool is_damaged;
};

/* ---- protobuf ---- */

static bool read_varint(struct bytes *in, uint64_t *out)
{
    *out = 0;
    for (unsigned shift = 0; shift < 64 && in->count > 0; shift += 7) {
        uint8_t byte = *in->at++;

        in->count--;
        *out |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return true;
    }
    return false;
}

static bool read_message(struct bytes in, struct message *out)
{
    *out = (struct message){0};
    while (in.count > 0) {
        uint64_t key = 0;
        uint64_t value = 0;

        if (!read_varint(&in, &key) || !read_varint(&in, &value) || key >> 3 == 0 || key >> 3 > ENTRY_DATA)
            return false;
        if ((key & 7) == WIRE_VARINT) {
            out->number[key >> 3] = value;
            continue;
        }
        if ((key & 7) != WIRE_BYTES || value > in.count)
            return false;
        out->data = (struct bytes){in.at, value};
        in.at += value;
        in.count -= value;
    }
    return true;
}

/* Returns the end of what it has written. */
static uint8_t *put_field(uint8_t *out, unsigned field, unsigned wire, uint64_t value)
{
    *out++ = (uint8_t)(field << 3 | wire);
    for (; value >= 0x80; value >>= 7)
        *out++ = (uint8_t)(value | 0x80);
    *out++ = (uint8_t)value;
    return out;
}

/* ---- reading ---- */

static uint32_t update_crc(uint32_t crc, struct bytes data)
{
    crc = ~crc;
    for (size_t i = 0; i < data.count; i++) {
        crc ^= data.at[i];
        for (int bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (crc & 1 ? CASTAGNOLI : 0);
    }
    return ~crc;
}

static bool take_record(struct log *log, struct bytes bytes, bool checks_crc)
{
    struct message record;
    struct message content;

    if (!read_message(bytes, &record))
        return false;
    uint64_t type = record.number[RECORD_TYPE];
    if (checks_crc && type != TYPE_CRC && update_crc(log->crc, record.data) != record.number[RECORD_CRC])
        return false;
    if ((type == TYPE_ENTRY || type == TYPE_STATE) && !read_message(record.data, &content))
        return false;
    log->crc = (uint32_t)record.number[RECORD_CRC];
    if (type == TYPE_STATE)
        log->state = content;
    if (type == TYPE_ENTRY) { /* it replaces the entries from its index on */
        log->last_index = content.number[ENTRY_INDEX];
        log->last_term = content.number[ENTRY_TERM];
    }
    return true;
}

/* As etcd decides it: files are filled with zeros beforehand, and a disk writes whole sectors. */
static bool is_torn(struct bytes file, size_t start, size_t end)
{
    while (start < end) {
        size_t next = (start / SECTOR_BYTES + 1) * SECTOR_BYTES;

        if (next > end)
            next = end;
        if (sodium_is_zero(file.at + start, next - start))
            return true;
        start = next;
    }
    return false;
}

static void read_frames(struct log *log, struct bytes file, bool checks_crc)
{
    log->end = 0;
    while (file.count - log->end >= LENGTH_BYTES) {
        uint64_t length = 0;

        memcpy(&length, file.at + log->end, sizeof length);
        length = le64toh(length);
        uint64_t padding = length >> PADDING_SHIFT & 7;
        length &= ((uint64_t)1 << PADDING_SHIFT) - 1;
        size_t start = log->end + LENGTH_BYTES;
        if (length == 0)
            return;
        if (length + padding > file.count - start) {
            log->is_damaged = true;
            return;
        }
        if (!take_record(log, (struct bytes){file.at + start, length}, checks_crc)) {
            log->is_damaged |= !is_torn(file, start, start + length + padding);
            return;
        }
        log->end = start + length + padding;
    }
}

static int read_file(struct log *log, const char *path, bool is_last, struct err *err)
{
    struct stat status;
    cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0 || fstat(fd, &status) != 0)
        return err_errno(err, errno, "cannot read %s", path);
    size_t size = (size_t)status.st_size;
    if (size == 0) {
        log->is_damaged = true;
        return 0;
    }
    void *bytes = mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (bytes == MAP_FAILED)
        return err_errno(err, errno, "cannot read %s", path);
    read_frames(log, (struct bytes){bytes, size}, is_last); /* etcd checks the others, which do not change */
    munmap(bytes, size);
    return 0;
}

/* ---- writing ---- */

static size_t encode_state(const struct log *log, uint8_t frame[static FRAME_BYTES])
{
    uint8_t state[FRAME_BYTES];
    uint64_t term = log->state.number[STATE_TERM];

    uint8_t *end = put_field(state, STATE_TERM, WIRE_VARINT, term > log->last_term ? term : log->last_term);
    end = put_field(end, STATE_VOTE, WIRE_VARINT, log->state.number[STATE_VOTE]);
    end = put_field(end, STATE_COMMIT, WIRE_VARINT, log->last_index);
    const struct bytes data = {state, (size_t)(end - state)};

    end = put_field(frame + LENGTH_BYTES, RECORD_TYPE, WIRE_VARINT, TYPE_STATE);
    end = put_field(end, RECORD_CRC, WIRE_VARINT, update_crc(log->crc, data));
    end = put_field(end, RECORD_DATA, WIRE_BYTES, data.count);
    memcpy(end, data.at, data.count);

    uint64_t length = (uint64_t)(end - frame) - LENGTH_BYTES + data.count;
    uint64_t padding = (LENGTH_BYTES - length % LENGTH_BYTES) % LENGTH_BYTES;
    uint64_t head = htole64(padding ? length | (PADDING_FLAG | padding) << PADDING_SHIFT : length);
    memcpy(frame, &head, sizeof head);
    return LENGTH_BYTES + length + padding;
}

static int append_state(const struct log *log, const char *path, struct err *err)
{
    uint8_t frame[FRAME_BYTES] = {0};
    size_t size = encode_state(log, frame);
    cleanup_fd int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);

    if (fd < 0 || ftruncate(fd, (off_t)log->end) != 0 || !file_write_all(fd, frame, size))
        return err_errno(err, errno, "cannot write %s", path);
    return 0;
}

int wal_commit_all(const char *directory, struct err *err)
{
    cleanup_list struct file_list files = file_list(directory, "*.wal");
    struct log log = {0};

    for (size_t i = 0; i < files.count; i++) {
        int rc = read_file(&log, files.of[i].path, i + 1 == files.count, err);

        if (rc)
            return rc;
    }
    if (log.is_damaged || log.last_index <= log.state.number[STATE_COMMIT])
        return 0;
    return append_state(&log, files.of[files.count - 1].path, err);
}
