package extpb

import (
	"hash/crc32"
	"slices"
)

// MaxSettingsBytes limits the body of a SettingsCopy. It is below etcd's limit for one write.
const MaxSettingsBytes = 1280 << 10

// SettingsCopy is one revision of what administrators have told the scheduler. Stores keep it, so
// that a replacement for a lost scheduler learns it again. The zero value means that there is none.
//
//	store ── store heartbeat: the stamp of its copy ───────────────► scheduler
//	store ◄─ response, or the region heartbeat stream: a newer copy ─ scheduler
//
//	store ◄─ GetClusterConfig: copies are wanted ─────────────────── replacement
//	store ── PutStore: its copy ───────────────────────────────────► replacement
//
// A scheduler sends a copy only to a store that has sent a stamp, and a store sends one only to a
// scheduler that wants it.
type SettingsCopy struct {
	Revision uint64
	Body     []byte
}

// SettingsCarrier is the view of a message that can carry a SettingsCopy.
type SettingsCarrier interface {
	SettingsRevision() uint64
	SettingsBody() []byte
	AddSettingsRevision(uint64)
	AddSettingsBody([]byte)
}

// AddTo adds the copy to a message.
func (c SettingsCopy) AddTo(f SettingsCarrier) {
	f.AddSettingsRevision(c.Revision)
	f.AddSettingsBody(c.Body)
}

// SettingsOf returns the copy in a message. It shares no memory with the message.
func SettingsOf(f SettingsCarrier) SettingsCopy {
	revision, body := f.SettingsRevision(), f.SettingsBody()
	if revision == 0 || len(body) == 0 || len(body) > MaxSettingsBytes {
		return SettingsCopy{}
	}
	return SettingsCopy{revision, slices.Clone(body)}
}

// RemoveSettings removes the copy from a registration.
func (f *StoreFields) RemoveSettings() {
	*f = without(*f, fieldStoreSettingsRevision, fieldStoreSettingsBody)
}

// SettingsStamp identifies a SettingsCopy. The checksum distinguishes two schedulers that chose the
// same revision.
type SettingsStamp struct {
	Revision uint64
	Sum      uint32
}

// Stamp returns the stamp of c.
func (c SettingsCopy) Stamp() SettingsStamp {
	return SettingsStamp{c.Revision, crc32.ChecksumIEEE(c.Body)}
}

// AddSettingsStamp adds the stamp of a store's copy to its heartbeat.
func (f *StoreStatsFields) AddSettingsStamp(s SettingsStamp) {
	f.AddSettingsRevision(s.Revision)
	f.AddSettingsSum(s.Sum)
}

// SettingsStamp returns the stamp in a heartbeat, and whether the store keeps copies.
func (f *StoreStatsFields) SettingsStamp() (s SettingsStamp, keeps bool) {
	return SettingsStamp{f.SettingsRevision(), f.SettingsSum()}, f.HasSettingsSum()
}
