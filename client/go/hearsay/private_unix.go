//go:build unix

package hearsay

import (
	"os"
	"path/filepath"
	"syscall"
)

// isPrivate reports whether only this user can change the folder.
func isPrivate(folder string) bool {
	var about syscall.Stat_t
	return filepath.IsAbs(folder) && syscall.Stat(folder+"/", &about) == nil &&
		int(about.Uid) == os.Geteuid() && about.Mode&0o022 == 0
}
