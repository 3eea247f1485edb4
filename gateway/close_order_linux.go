package gateway

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxDescriptorTable bounds the descriptor table that closeFirst makes the kernel allocate, to 1 MiB.
const maxDescriptorTable = 1 << 17

// closeFirst has the kernel close a connection ahead of the others if the process dies. Linux releases the files of a dead process
// by descending descriptor, so the connection gets a duplicate in the top eighth of the table. The connection stays open until release
// is called. release is nil if there is no room for the duplicate.
func closeFirst(nc net.Conn) (release func()) {
	conn, ok := nc.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := conn.SyscallConn()
	var limit unix.Rlimit
	if err != nil || unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil {
		return nil
	}
	_ = raw.Control(func(fd uintptr) { // fails if the connection is closed, and so needs no order
		if duplicate, err := unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, int(min(limit.Cur, maxDescriptorTable))/8*7); err == nil {
			release = func() { _ = unix.Close(duplicate) } // there is nobody to tell
		}
	})
	return release
}
