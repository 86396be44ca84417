package embedded

import (
	"fmt"
	"net"
)

// The fixed ports, before the offset is added. The stores count up from theirs.
const (
	schedulerPort       = 2379
	schedulerStatusPort = 2381
	storePort           = 20160
	storeStatusPort     = 20180

	maxPortOffset = 65535 - storeStatusPort - MaxStores
)

// PortInUse is returned when the cluster cannot listen on one of its fixed ports.
type PortInUse struct{ Port int }

func (e *PortInUse) Error() string { return fmt.Sprintf("port %d is in use", e.Port) }

// FreePortOffset returns the first of 0, 100, ... 3900 at which the fixed ports for the given
// number of stores are free now. If there is none it returns 0, and Start reports the port in use.
func FreePortOffset(stores int) int {
	for offset := 0; offset < 4000; offset += 100 {
		if (Options{Stores: stores, FixedPorts: true, PortOffset: offset}).checkPorts() == nil {
			return offset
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
