"""Very many files, and a very large one, in little memory."""
import os
import unittest

from support.sharing import MIB, SharingCase, noise, overwrite

MEMORY_MB = 32


class Large(SharingCase):
    def share(self, original):
        alpha, beta = self.hosts(alpha={}, beta={})
        alpha.do("share", original, seconds=900)
        print(f"{alpha.memory_mb():.1f} and {beta.memory_mb():.1f} MB ", end="", flush=True)
        self.assertLess(max(alpha.memory_mb(), beta.memory_mb()), MEMORY_MB)
        return beta

    def test_100_000_small_files(self):
        top = self.original("top/empty").parent
        for number in range(100_000):
            (top / f"file-{number}.txt").write_bytes(b"%d\n" % number * (number % 20))
        self.assert_has(self.share(top), top)

    def test_a_sparse_file_of_100_gb(self):
        image = self.original("disk.img")
        os.truncate(image, 100 * 10**9)
        offsets = (1, (1 << 32) - 100, 100 * 10**9 - MIB - 1)
        for offset in offsets:
            overwrite(image, offset, noise(MIB, offset))
        copy = self.share(image).folder / "disk.img"
        self.assertEqual(copy.stat().st_size, 100 * 10**9)
        self.assertLess(copy.stat().st_blocks * 512, 5 * MIB)
        with copy.open("rb") as file:
            for offset in offsets:
                self.assertTrue(os.pread(file.fileno(), MIB + 2, offset - 1) == b"\0" + noise(MIB, offset) + b"\0")


if __name__ == "__main__":
    unittest.main(verbosity=2)
