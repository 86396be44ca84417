package gateway

import (
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyIP(t *testing.T) {
	for addrs, want := range map[string]string{
		"127.0.0.1 ::1":                      "",
		"127.0.0.1 10.1.0.7 fe80::1 fd00::7": "10.1.0.7",
		"127.0.0.1 fe80::1 fd00::7":          "fd00::7",
		"10.1.0.7 172.17.0.1 fd00::7":        "",
	} {
		var interfaces []net.Addr
		for ip := range strings.FieldsSeq(addrs) {
			interfaces = append(interfaces, &net.IPNet{IP: net.ParseIP(ip)})
		}
		assert.Equal(t, want, onlyIP(interfaces), addrs)
	}
}
