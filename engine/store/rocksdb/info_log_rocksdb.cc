/*
 * info_log_rocksdb.cc - replaces RocksDB's own logger, which never writes again after one failure. With assertions, as Debian builds
 * RocksDB, the next warning then ends the process, even if the disk has room again.
 */
#include "engine/store/rocksdb/info_log_rocksdb.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <fcntl.h>
#include <mutex>
#include <unistd.h>
#include <utility>

namespace
{

constexpr size_t FILE_BYTES_MAX = 16 << 20, LINE_BYTES_MAX = 4096;

int create(const std::string &path)
{
    return open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
}

/* Returns the length of the line, which ends with a newline even if it is cut. */
size_t format_line(char (&line)[LINE_BYTES_MAX], const char *format, va_list arguments)
{
    struct timespec now;
    struct tm parts;
    size_t size;

    clock_gettime(CLOCK_REALTIME, &now);
    size = strftime(line, sizeof line, "%Y/%m/%d-%H:%M:%S", localtime_r(&now.tv_sec, &parts));
    size += (size_t)snprintf(line + size, sizeof line - size, ".%06ld %d ", now.tv_nsec / 1000, (int)gettid());
    size = std::min(size + (size_t)std::max(vsnprintf(line + size, sizeof line - size, format, arguments), 0), sizeof line - 1);
    if (line[size - 1] != '\n')
        line[size++] = '\n';
    return size;
}

class InfoLog : public rocksdb::Logger
{
  public:
    InfoLog(std::string path, int fd) : path(std::move(path)), fd(fd)
    {
    }

    ~InfoLog() override
    {
        close(fd);
    }

    using Logger::Logv;
    void Logv(const char *format, va_list arguments) override
    {
        char line[LINE_BYTES_MAX];
        const size_t size = format_line(line, format, arguments);
        const std::lock_guard<std::mutex> guard(lock);

        if (bytes + size > FILE_BYTES_MAX && !rotate())
            return;
        bytes += (size_t)std::max<ssize_t>(write(fd, line, size), 0);
    }

  protected:
    rocksdb::Status CloseImpl() override
    {
        return rocksdb::Status::OK();
    }

  private:
    bool rotate()
    {
        const bool is_moved = rename(path.c_str(), (path + ".old.0").c_str()) == 0 || errno == ENOENT;
        const int next = is_moved ? create(path) : -1;

        if (next < 0)
            return false;
        close(std::exchange(fd, next));
        bytes = 0;
        return true;
    }

    const std::string path;
    std::mutex lock; /* guards the following */
    int fd;
    size_t bytes = 0;
};

} /* namespace */

rocksdb::IOStatus info_log_open(const std::string &path, std::shared_ptr<rocksdb::Logger> *out)
{
    const int fd = create(path);

    if (fd < 0)
        return rocksdb::IOStatus::IOError("create " + path, strerror(errno));
    *out = std::make_shared<InfoLog>(path, fd);
    return rocksdb::IOStatus::OK();
}
