package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// The ports of `flotilla dev`, before the offset is added.
const (
	SchedulerPort = 2379
	GatewayPort   = 8379
	etcdPort      = 8380
	StorePort     = 20160
	StatusPort    = 20180
)

// offsets keep every port below 32768, where Linux begins to hand out ports for
// outgoing connections, and keep two clusters apart by more than their stores.
const (
	offsetStep = 40
	maxOffset  = 11_760 // keeps the gateways below the ports of stores
)

// claims keep this process and others from choosing an offset whose cluster does not listen at the
// moment, as before its start or during a restart. Each listens on the one port of its offset that
// no cluster uses. The oldest comes first.
var (
	claiming sync.Mutex
	claims   []net.Listener
)

// maxClaims leaves most offsets to the other packages that are being tested.
const maxClaims = 48

// FreeOffset finds a port offset at which nobody listens yet. No process gets the same one until
// this process has ended, or has asked for maxClaims more.
func FreeOffset(stores int) (int, error) {
	claiming.Lock()
	defer claiming.Unlock()

	for _, n := range rand.Perm(maxOffset/offsetStep - 1) {
		step := offsetStep * (1 + n)
		offset := offsetAt(step)

		claim, err := net.Listen("tcp", Loopback(SchedulerPort+step+offsetStep-1))
		if err != nil {
			continue
		}
		if !free(offset, stores) {
			_ = claim.Close() // nobody has connected
			continue
		}

		claims = append(claims, claim)
		if len(claims) > maxClaims {
			_ = claims[0].Close()
			claims = claims[1:]
		}
		return offset, nil
	}
	return 0, errors.New("no free ports for a cluster")
}

// offsetAt returns the offset for a multiple of offsetStep.
func offsetAt(step int) int {
	if SchedulerPort+step >= GatewayPort {
		return step + 3 // the first three ports belong to the gateway of a lower offset
	}
	return step
}

func portsOf(offset, stores int) []int {
	ports := []int{GatewayPort + offset, etcdPort + offset, etcdPort + offset + 1}
	for i := range maxMembers * memberPorts {
		ports = append(ports, SchedulerPort+offset+i)
	}
	for i := range stores {
		ports = append(ports, StorePort+offset+i, StatusPort+offset+i)
	}
	return ports
}

func free(offset, stores int) bool {
	for _, port := range portsOf(offset, stores) {
		l, err := net.Listen("tcp", Loopback(port))
		if err != nil {
			return false
		}
		_ = l.Close()
	}
	return true
}

// Loopback is the address of a port on this machine.
func Loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }
