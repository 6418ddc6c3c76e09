"""rdb.py - builds DUMP payloads, and starts a real Redis from an RDB file."""
import os
import shutil
import struct

from harness.server import redis, temporary_folder


def _crc_of_byte(byte: int) -> int:
    crc = byte
    for _ in range(8):
        crc = crc >> 1 ^ (0x95AC9329AC4BC9B5 if crc & 1 else 0)
    return crc


_CRC_TABLE = [_crc_of_byte(byte) for byte in range(256)]


def crc64(data):
    crc = 0
    for byte in data:
        crc = crc >> 8 ^ _CRC_TABLE[crc & 255 ^ byte]
    return crc


def footed(body, version=10):
    body += struct.pack("<H", version)
    return body + struct.pack("<Q", crc64(body))


def redis_on(path, **options):
    """A real Redis that starts from a copy of this RDB file."""
    folder = temporary_folder()
    shutil.copy(path, os.path.join(folder, "dump.rdb"))
    return redis(folder=folder, appendonly="no", dbfilename="dump.rdb", **options)
