#include "addons/files/local/line.h"
#include "addons/files/store/share.h"
#include "tests/fuzz/scratch.h"

// A file offer as any member may publish it, and the record that the store keeps of it.
namespace hearsay::files {
namespace {

void check_name(const std::string& name) {
    INSIST(!name.empty() && name.size() <= 255);
    INSIST(name != "." && name != ".." && name != kWorkFolder);
    for (const std::uint8_t byte : bytes_of(name)) INSIST(byte >= ' ' && byte != '/');
    INSIST(landing_name(name) == name);
}

// The pieces cover the content exactly, and each is proved by an earlier one.
void check_shape(const Shape& shape) {
    const Piece last = shape.count() - 1;
    for (const Piece piece : {Piece{0}, Piece{1}, shape.first_of_content() - 1, last}) {
        INSIST(shape.size_of(piece) > 0 && shape.size_of(piece) <= kPieceSize);
        INSIST(piece == 0 || shape.offset_of_hash(piece) / kPieceSize < piece);
    }
    INSIST(shape.size == 0 || shape.offset_of(last) + shape.size_of(last) == shape.size);
    INSIST(shape.size <= kSharedSizeMax && shape.room() > shape.stored);
}

void check_offer(std::string_view text) {
    Share share;
    try {
        share.offer = Offer::read({"id", "key", "label", "2026-01-31T09:15:02.125Z", 60},
                                  Json::parse(text, nullptr, false));
    } catch (const Trouble&) {
        return;
    } catch (const Json::exception&) {
        return;
    }
    check_name(share.offer.name);
    if (share.offer.shape) check_shape(*share.offer.shape);

    static const fuzz::Scratch folder;
    share.places.work = folder.path();
    share.stage = share.offer.shape ? Share::Stage::whole : Share::Stage::removed;
    share.save();
    const Share loaded = Share::load(folder.path(), "files");
    INSIST(loaded.stage == share.stage && loaded.offer.payload() == share.offer.payload());
}

}  // namespace
}  // namespace hearsay::files

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::files::check_offer(hearsay::text_of({data, size}));
    return 0;
}
