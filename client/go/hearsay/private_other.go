//go:build !unix

package hearsay

// isPrivate finds no folder of a user's own daemon, as none runs on these systems.
func isPrivate(string) bool { return false }
