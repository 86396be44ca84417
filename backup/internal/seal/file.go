package seal

import (
	"crypto/sha256"
	"encoding/hex"
)

// MaxFileBytes limits every file, as stored.
const MaxFileBytes = 32 << 20

// File is a stored file. Its name is within the backup's directory.
type File struct {
	Name   string `json:"name"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

// Hash returns the SHA-256 of data in hex digits.
func Hash(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
