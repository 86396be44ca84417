package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"
)

// The ports of `flotilla dev`, before the offset is added.
const (
	SchedulerPort = 2379
	GatewayPort   = 8379
	StorePort     = 20160
	StatusPort    = 20180
)

// offsets keep every port below 32768, where Linux begins to hand out ports for
// outgoing connections, and keep two clusters apart by more than their stores.
const (
	offsetStep = 40
	maxOffset  = 11_760 // keeps the gateways below the ports of stores
)

// given holds the offsets this process has given out last: what runs at one may not
// listen yet.
var (
	giving sync.Mutex
	given  []int
)

const remembered = 100

// FreeOffset finds a port offset at which nobody listens yet, and does not give the
// same one again soon.
func FreeOffset(stores int) (int, error) {
	giving.Lock()
	defer giving.Unlock()
	for range 100 {
		step := offsetStep * (1 + rand.IntN(maxOffset/offsetStep-1))
		offset := step
		if SchedulerPort+step >= GatewayPort {
			offset++ // the first port belongs to the gateway of a lower offset
		}
		if !slices.Contains(given, offset) && claim(step) && free(offset, stores) {
			given = append(given[max(0, len(given)-remembered+1):], offset)
			return offset, nil
		}
	}
	return 0, errors.New("no free ports for a cluster")
}

// claim keeps other processes from choosing an offset until the cluster there has had time to
// listen. It listens on the one port of the offset that no cluster uses.
func claim(offset int) bool {
	l, err := net.Listen("tcp", Loopback(SchedulerPort+offset+offsetStep-1))
	if err != nil {
		return false
	}
	time.AfterFunc(claimTime, func() { _ = l.Close() }) // nobody has connected
	return true
}

const claimTime = 10 * time.Second

func free(offset, stores int) bool {
	ports := []int{GatewayPort + offset}
	for i := range maxMembers * memberPorts {
		ports = append(ports, SchedulerPort+offset+i)
	}
	for i := range stores {
		ports = append(ports, StorePort+offset+i, StatusPort+offset+i)
	}
	for _, port := range ports {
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
