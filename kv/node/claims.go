package node

import (
	"errors"
	"io/fs"
)

// savedClaims returns the claims of restores from before the start. A store can serve without them.
func (n *Node) savedClaims() []byte {
	text, _, err := n.dir.Read(claimsFile)
	if err != nil {
		n.log.Warn("cannot read the claims of restores", "err", err)
	}
	return text
}

// saveClaims removes the file if text is nil.
func (n *Node) saveClaims(text []byte) error {
	if text != nil {
		return n.dir.Write(claimsFile, text)
	}
	if err := n.dir.Remove(claimsFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
