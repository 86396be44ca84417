package core

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// pageToken says where a scan continues. Its text ends with a checksum that also covers the scan's
// fields. That finds mistakes, and need not stop a forger: the stores check the caller's rights.
type pageToken struct {
	at   client.Timestamp // of the snapshot; 0 for raw keys
	next []byte           // the first key of the next page
}

var errPageToken = Invalid("page_token does not belong to this scan: give the previous page's next_page_token, with the same keyspace, range and direction; " +
	"if the keyspace was dropped and created again, begin a new scan")

// fingerprint covers what all pages of a scan have in common. That includes the keyspace's id,
// because its name may be given to another keyspace.
func fingerprint(cluster uint64, req *gatewaypb.ScanRequest, t target) uint32 {
	return t.keyspaceID ^ crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %s %t %x %x %x %t", cluster, req.Keyspace, t.txn, req.Prefix, req.Start, req.End, req.Reverse))
}

func (t pageToken) text(scan uint32) string {
	data := append(binary.BigEndian.AppendUint64(nil, uint64(t.at)), t.next...)
	return base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(data, crc32.Update(scan, crc32.IEEETable, data)))
}

func parsePageToken(text string, scan uint32) (pageToken, error) {
	if len(text) > base64.RawURLEncoding.EncodedLen(8+MaxKey+4) {
		return pageToken{}, errPageToken
	}
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(data) < 8+4 {
		return pageToken{}, errPageToken
	}
	t := pageToken{at: client.Timestamp(binary.BigEndian.Uint64(data)), next: data[8 : len(data)-4]}
	if t.text(scan) != text {
		return pageToken{}, errPageToken
	}
	return t, nil
}
