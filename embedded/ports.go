package embedded

import (
	"fmt"
	"net"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// The fixed ports, before the offset is added. The stores count up from theirs.
const (
	schedulerPort       = 2379
	schedulerPeerPort   = 2380
	schedulerStatusPort = 2381
	storePort           = 20160
	storeStatusPort     = 20180

	schedulerPorts = 3 // from one scheduler's ports to the next one's

	maxPortOffset = 65535 - storeStatusPort - MaxStores
)

// PortInUse is returned when the cluster cannot listen on one of its fixed ports.
type PortInUse struct{ Port int }

func (e *PortInUse) Error() string { return fmt.Sprintf("port %d is in use", e.Port) }

// Code returns "port_in_use".
func (e *PortInUse) Code() string { return errcode.PortInUse }

// FreePortOffset returns the first of 0, 100, ... 3900 at which the fixed ports for the given
// number of stores are free now. If there is none it returns 0, and Start reports the port in use.
func FreePortOffset(stores int) int { return Options{Stores: stores}.FreePortOffset() }

// FreePortOffset is like the function of that name, for these numbers of stores and schedulers.
func (o Options) FreePortOffset() int {
	o.FixedPorts = true
	for o.PortOffset = 0; o.PortOffset < 4000; o.PortOffset += 100 {
		if o.checkPorts() == nil {
			return o.PortOffset
		}
	}
	return 0
}

// addr returns the address to listen on in place of a standard port.
func (o Options) addr(port int) string {
	if !o.FixedPorts {
		return "127.0.0.1:0"
	}
	return fmt.Sprintf("127.0.0.1:%d", port+o.PortOffset)
}

func (o Options) checkPorts() error {
	if !o.FixedPorts {
		return nil
	}
	ports := []int{schedulerPort, schedulerStatusPort}
	for port := schedulerPort; o.Schedulers > 1 && port < schedulerPort+o.Schedulers*schedulerPorts; port++ {
		ports = append(ports, port)
	}
	for i := range o.Stores {
		ports = append(ports, storePort+i, storeStatusPort+i)
	}
	for _, port := range ports {
		l, err := net.Listen("tcp", o.addr(port))
		if err != nil {
			return &PortInUse{port + o.PortOffset}
		}
		_ = l.Close() // it was never used
	}
	return nil
}
