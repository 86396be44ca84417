package process

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
)

// Ready is the line that `flotilla dev` prints when every replica takes writes.
type Ready struct {
	Ready     bool        `json:"ready"`
	ClusterID json.Number `json:"cluster_id"`
	Scheduler string      `json:"scheduler"`
	Gateway   string      `json:"gateway"`
	Stores    []struct {
		ID            json.Number `json:"id"`
		Address       string      `json:"addr"`
		StatusAddress string      `json:"status_addr"`
	} `json:"stores"`
}

// Dev is a running `flotilla dev`.
type Dev struct {
	*Process
	Ready Ready
}

// StartDev runs `flotilla dev` with its data and log below dir, on free ports, and
// waits for its ready line.
func StartDev(ctx context.Context, binary, dir string, stores int, args ...string) (*Dev, error) {
	offset, err := FreeOffset(stores)
	if err != nil {
		return nil, err
	}
	p, err := Start(Command{Name: "dev", Dir: dir, Path: binary, Args: append([]string{
		"dev", "--stores", strconv.Itoa(stores), "--data-dir", dir + "/data", "--port-offset", strconv.Itoa(offset)}, args...)})
	if err != nil {
		return nil, err
	}
	dev := &Dev{Process: p}
	line, err := p.Line(ctx)
	if err == nil {
		err = json.Unmarshal([]byte(line), &dev.Ready)
	}
	if err == nil && (!dev.Ready.Ready || len(dev.Ready.Stores) != stores) {
		err = fmt.Errorf("the ready line does not say ready with %d stores: %s", stores, line)
	}
	if err != nil {
		return nil, errors.Join(err, p.Kill())
	}
	return dev, nil
}
