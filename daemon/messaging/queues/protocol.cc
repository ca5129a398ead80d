#include "daemon/messaging/queues/protocol.h"

namespace hearsay::host {
namespace {

constexpr std::uint8_t kQueueFormat = 1;

class FieldPacker {
public:
    explicit FieldPacker(Bytes& out) : writer_(out) {}

    template <typename... Fields>
    void operator()(const Fields&... fields) {
        (put(fields), ...);
    }
    void appended(const auto&... fields) { (put(fields), ...); }
    void tail(const auto& field) {
        if (field) put(*field);
    }

private:
    void put(std::uint64_t number) { writer_.u64(number); }
    void put(std::uint32_t number) { writer_.u32(number); }
    void put(const JobState& state) { write_job_state(writer_, state); }
    void put(const JobId& id) { (*this)(id.uid, id.index); }
    void put(const JobFailure& failure) {
        put(failure.error);
        if (!failure.error.empty()) put(failure.host);
    }
    // A holder of 0.6.0 ignores what follows the fields that it knows, and would take the jobs of
    // one key for all jobs. So a harmless command stands in those fields, and the real one follows.
    void put(const JobCommand& command) {
        const bool has_new_phase = command.query.phase > JobPhase::failed;
        JobCommand first = command.is_beyond_0_6() ? JobCommand{command.serial} : command;
        if (has_new_phase) first.query.phase = JobPhase::any;
        JobCommand::fields(*this, first);
        if (!command.is_beyond_0_6() && !has_new_phase && command.job_id.empty()) return;
        JobCommand::fields(*this, command);
        (*this)(command.query.line, command.job_id);
    }
    void put(const std::string& text) { put_bytes(bytes_of(text)); }
    void put(const Bytes& bytes) { put_bytes(bytes); }
    void put_bytes(ByteView bytes) {
        writer_.u32(static_cast<std::uint32_t>(bytes.size()));
        writer_.bytes(bytes);
    }
    template <typename T>
    void put(const std::vector<T>& list) {
        writer_.u32(static_cast<std::uint32_t>(list.size()));
        for (const T& item : list) put(item);
    }
    template <typename T>
    void put(const T& value) {
        if constexpr (sizeof(T) == 1)  // a flag or an enumerator
            writer_.u8(static_cast<std::uint8_t>(value));
        else if constexpr (requires { T::kSize; })
            writer_.bytes(value.view());
        else
            T::fields(*this, value);
    }

    ByteWriter writer_;
};

// It refuses numbers that a database could not hold.
class FieldUnpacker {
public:
    explicit FieldUnpacker(ByteView bytes) : reader_(bytes) {}

    template <typename... Fields>
    void operator()(Fields&... fields) {
        (take(fields), ...);
    }
    void appended(auto&... fields) {
        if (!reader_.at_end()) (take(fields), ...);
    }
    void tail(auto& field) {
        field.reset();
        if (ok() && !reader_.at_end()) take(field.emplace());
    }
    bool ok() const { return is_valid_ && reader_.ok(); }

private:
    // More than any list has: the largest is that of the jobs of one batch.
    static constexpr std::uint32_t kCountMax = JobRange::kIndexEnd;

    void take(std::uint64_t& number) { is_valid_ &= (number = reader_.u64()) <= kNever; }
    void take(std::uint32_t& number) { number = reader_.u32(); }
    void take(JobState& state) {
        state = read_job_state(reader_);
        is_valid_ &= state.status <= last_status_;
    }
    // A database has only jobs that wait, but a reader is told which of them are held.
    void take(JobPage& page) {
        last_status_ = JobStatus::held;
        JobPage::fields(*this, page);
    }
    void take(JobId& id) { (*this)(id.uid, id.index); }
    void take(JobFailure& failure) {
        take(failure.error);
        failure.error = error_line(failure.error);
        if (!failure.error.empty()) take(failure.host);
    }
    void take(JobCommand& command) {
        JobCommand::fields(*this, command);
        if (!ok() || reader_.at_end()) return;
        command = {};
        JobCommand::fields(*this, command);
        (*this)(command.query.line, command.job_id);
    }
    void take(std::string& text) { text = text_of(reader_.bytes(reader_.u32())); }
    void take(Bytes& bytes) {
        const ByteView view = reader_.bytes(reader_.u32());
        bytes.assign(view.begin(), view.end());
    }
    template <typename T>
    void take(std::vector<T>& list) {
        const std::uint32_t count = reader_.u32();
        is_valid_ &= count <= kCountMax;
        while (list.size() < count && ok()) take(list.emplace_back());
    }
    template <typename T>
    void take(T& value) {
        if constexpr (sizeof(T) == 1)
            value = static_cast<T>(reader_.u8());
        else if constexpr (requires { T::kSize; })
            value = reader_.fixed<T>();
        else
            T::fields(*this, value);
        // The batches of a page of due jobs have no head.
        if constexpr (std::is_same_v<T, BatchHead>)
            is_valid_ &= value.seq < kJobSeqEnd && value.count <= JobRange::kIndexEnd &&
                         (value.seq == 0 || (value.after < value.seq && value.count > 0));
    }

    ByteReader reader_;
    JobStatus last_status_ = JobStatus::waiting;
    bool is_valid_ = true;
};

template <std::size_t Index = 0>
bool unpack_body(FieldUnpacker& unpack, std::size_t kind, QueueMessage::Body& body) {
    if constexpr (Index < std::variant_size_v<QueueMessage::Body>) {
        if (kind != Index) return unpack_body<Index + 1>(unpack, kind, body);
        unpack(body.emplace<Index>());
    }
    return kind == Index && Index < std::variant_size_v<QueueMessage::Body> && unpack.ok();
}

}  // namespace

Bytes encode_queue_message(const QueueMessage& message) {
    Bytes bytes;
    FieldPacker pack(bytes);
    pack(kQueueFormat, static_cast<std::uint8_t>(message.body.index()), message.queue,
         message.created, message.deleted);
    std::visit([&](const auto& body) { pack(body); }, message.body);
    return bytes;
}

std::optional<QueueMessage> decode_queue_message(ByteView bytes) {
    FieldUnpacker unpack(bytes);
    std::uint8_t format = 0;
    std::uint8_t kind = 0;
    QueueMessage message;
    unpack(format, kind, message.queue, message.created, message.deleted);
    if (format != kQueueFormat || !unpack_body(unpack, kind, message.body)) return std::nullopt;
    return message;
}

}  // namespace hearsay::host
