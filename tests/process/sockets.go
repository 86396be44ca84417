package process

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"strings"
)

// callerSocket returns the name that the other end of an accepted loopback connection has among
// the descriptors of its process, or "" if that end is closed. Linux only.
func callerSocket(conn net.Conn) string {
	caller, callee := conn.RemoteAddr().(*net.TCPAddr), conn.LocalAddr().(*net.TCPAddr)
	if inode, found := lookUpSocket(caller, callee); found {
		if inode == 0 {
			return ""
		}
		return fmt.Sprintf("socket:[%d]", inode)
	}

	// Every kernel has the table of all sockets, but reading it takes many milliseconds.
	from, to := fmt.Sprintf(":%04X", caller.Port), fmt.Sprintf(":%04X", callee.Port)
	for range 2 { // a reader may miss a row while the table changes
		if inode := findSocket(from, to); inode != "" && inode != "0" {
			return "socket:[" + inode + "]"
		}
	}
	return ""
}

func findSocket(from, to string) (inode string) {
	table, err := os.Open("/proc/net/tcp")
	if err != nil {
		return ""
	}
	defer table.Close() // it is only read
	for rows := bufio.NewScanner(table); rows.Scan(); {
		if row := rows.Text(); strings.Contains(row, from) {
			if f := strings.Fields(row); len(f) > 9 && strings.HasSuffix(f[1], from) && strings.HasSuffix(f[2], to) {
				return f[9]
			}
		}
	}
	return ""
}

// holds reports whether a process has a socket open.
func holds(pid int64, socket string) bool {
	dir := fmt.Sprintf("/proc/%d/fd/", pid)
	descriptors, _ := os.ReadDir(dir) // a process that has ended holds nothing
	for _, d := range descriptors {
		if name, _ := os.Readlink(dir + d.Name()); name == socket {
			return true
		}
	}
	return false
}
