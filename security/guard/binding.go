package guard

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"

	"github.com/flotillakv/flotilla/security"
)

// UnsafeBinding means that a plaintext port would be open to other machines although insecure is
// not set.
type UnsafeBinding struct{ Addr string }

func (e *UnsafeBinding) Error() string {
	return fmt.Sprintf("address %s: reachable from other machines without TLS: configure TLS or set insecure = true", e.Addr)
}

// CheckBinding rejects a plaintext listener on addr, unless it is a loopback address or insecure
// is set. Every name but localhost counts as public, because its address may change.
func CheckBinding(addr string, tls, insecure bool) error {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("address %s: %w", addr, err)
	}
	if tls || insecure || host == "localhost" {
		return nil
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.Unmap().IsLoopback() {
		return nil
	}
	return &UnsafeBinding{Addr: addr}
}

// WarnOfPlaintext logs the addresses that CheckBinding accepts only because insecure is set.
func WarnOfPlaintext(t *security.TLS, log *slog.Logger, addrs ...string) {
	open := slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool {
		return !errors.As(CheckBinding(addr, t.Enabled(), false), new(*UnsafeBinding))
	})
	if len(open) > 0 {
		log.Warn("insecure is set: every machine that reaches these addresses has all rights; flotilla cert makes certificates", "addrs", open)
	}
}
