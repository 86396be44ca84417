package process

import (
	"encoding/binary"
	"net"

	"golang.org/x/sys/unix"
)

// The messages of sock_diag(7): inet_diag_sockid, inet_diag_req_v2 and inet_diag_msg.
type (
	socketID struct {
		FromPort, ToPort [2]byte // big-endian
		From, To         [16]byte
		Interface        uint32
		Cookie           uint64
	}
	socketRequest struct {
		Header           unix.NlMsghdr
		Family, Protocol uint8
		_                [6]byte
		ID               socketID
	}
	socketResponse struct {
		Header unix.NlMsghdr
		_      [68]byte
		Inode  uint32
	}
)

// lookUpSocket asks the kernel for the inode of one TCP socket. The inode is 0 if its process has
// closed it. The socket is not found if it is gone, or if the kernel lacks sock_diag.
func lookUpSocket(from, to *net.TCPAddr) (inode uint32, found bool) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, false
	}
	defer unix.Close(fd)

	const anyCookie = ^uint64(0)
	req := socketRequest{Family: unix.AF_INET, Protocol: unix.IPPROTO_TCP, ID: socketID{Cookie: anyCookie}}
	req.Header = unix.NlMsghdr{Len: uint32(binary.Size(req)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	binary.BigEndian.PutUint16(req.ID.FromPort[:], uint16(from.Port))
	binary.BigEndian.PutUint16(req.ID.ToPort[:], uint16(to.Port))
	copy(req.ID.From[:], from.IP.To4())
	copy(req.ID.To[:], to.IP.To4())
	message, _ := binary.Append(nil, binary.NativeEndian, req) // its size is fixed
	if _, err := unix.Write(fd, message); err != nil {
		return 0, false
	}

	var resp socketResponse
	buffer := make([]byte, 1<<10)
	n, _, err := unix.Recvfrom(fd, buffer, unix.MSG_DONTWAIT) // the kernel has responded during the write
	if err == nil {
		_, err = binary.Decode(buffer[:n], binary.NativeEndian, &resp)
	}
	if err != nil || resp.Header.Type != unix.SOCK_DIAG_BY_FAMILY {
		return 0, false
	}
	return resp.Inode, true
}
