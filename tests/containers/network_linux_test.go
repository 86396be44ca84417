package containers

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"
)

// host is the last byte of an address in the test's network.
type host byte

const nameServer host = 1

func (h host) ip() net.IP            { return net.IP{192, 0, 2, byte(h)} }
func (h host) mac() net.HardwareAddr { return net.HardwareAddr{2, 0, 0, 0, 0, byte(h)} }

// network is a bridge with a name server.
type network struct {
	bridge  netlink.Link
	records sync.Map // hosts by name
}

func newNetwork(t *testing.T) *network {
	n := &network{bridge: &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "eth0", HardwareAddr: nameServer.mac()}}}
	require.NoError(t, netlink.LinkAdd(n.bridge))
	require.NoError(t, nameServer.configure())
	port, err := net.ListenUDP("udp", &net.UDPAddr{IP: nameServer.ip(), Port: 53})
	require.NoError(t, err)
	go n.serveNames(port) // until the process ends
	return n
}

// configure brings up the interfaces of the calling thread.
func (h host) configure() error {
	link := func(name string) netlink.Link { return &netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: name}} }
	return errors.Join(
		netlink.AddrAdd(link("eth0"), &netlink.Addr{IPNet: &net.IPNet{IP: h.ip(), Mask: net.CIDRMask(24, 32)}}),
		netlink.LinkSetUp(link("eth0")), netlink.LinkSetUp(link("lo")))
}

// connect gives a sandbox an address, and returns its link to the bridge.
func (n *network) connect(s sandbox, h host) (netlink.Link, error) {
	link := netlink.NewVeth(netlink.LinkAttrs{Name: fmt.Sprint("veth", h), MasterIndex: n.bridge.Attrs().Index, Flags: net.FlagUp, TxQLen: -1})
	link.PeerName, link.PeerHardwareAddr = "eth0", h.mac()
	_ = s.do(func() error {
		link.PeerNamespace = netlink.NsPid(unix.Gettid())
		return nil
	})
	return link, errors.Join(netlink.LinkAdd(link), s.do(h.configure))
}

func (n *network) serveNames(port net.PacketConn) {
	for packet := make([]byte, 1500); ; {
		size, from, err := port.ReadFrom(packet)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(packet[:size]) != nil || len(m.Questions) != 1 {
			continue
		}
		q := m.Questions[0]
		m.Response, m.Authoritative = true, true
		switch h, known := n.records.Load(strings.TrimSuffix(q.Name.String(), ".")); {
		case !known:
			m.RCode = dnsmessage.RCodeNameError
		case q.Type == dnsmessage.TypeA:
			m.Answers = []dnsmessage.Resource{{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: 30},
				Body:   &dnsmessage.AResource{A: [4]byte(h.(host).ip())},
			}}
		}
		if response, err := m.Pack(); err == nil {
			_, _ = port.WriteTo(response, from) // the container may have stopped
		}
	}
}
