package network

import "net"

// IsAddr reports whether a text is host:port, with a number or the name of a service as its
// port. The host may be empty.
func IsAddr(text string) bool {
	_, port, err := net.SplitHostPort(text)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	return err == nil && port != ""
}

// IsWildcard reports whether an address stands for all interfaces, and so cannot be dialled.
func IsWildcard(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// SamePort reports whether listeners on the two addresses would conflict. It resolves no host names.
func SamePort(a, b string) bool {
	if !IsAddr(a) || !IsAddr(b) {
		return false
	}
	hostA, nameA, _ := net.SplitHostPort(a)
	hostB, nameB, _ := net.SplitHostPort(b)
	portA, _ := net.LookupPort("tcp", nameA)
	portB, _ := net.LookupPort("tcp", nameB)
	return portA != 0 && portA == portB && (hostA == hostB || IsWildcard(a) || IsWildcard(b))
}
