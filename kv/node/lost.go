package node

import (
	"encoding/json"
	"errors"

	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/kv/internal/textsum"
)

// lostFile names the servers that recoveries have declared lost. With it, a store keeps them out
// even if it starts before its own scheduler.
const lostFile = "LOST"

// openFence reads the file. A damaged one is no failure, because the scheduler repeats the notice.
func (n *Node) openFence() {
	var saved survivor.Notice
	text, found, err := n.dir.Read(lostFile)
	if found {
		saved, err = decodeLost(text)
	}
	if err != nil {
		n.base.Warn("the list of lost servers is unreadable, waiting for the scheduler", "file", lostFile, "err", err)
	}

	n.fence.Keep(saved, func(next survivor.Notice) error {
		err := n.dir.Write(lostFile, encodeLost(next))
		if err != nil {
			n.base.Warn("the list of lost servers could not be saved, retrying", "err", err)
		}
		return err
	})
}

// encodeLost returns the file that kv/node/FORMAT.md describes.
func encodeLost(n survivor.Notice) []byte { return textsum.Append([]byte(n.Encode() + "\n")) }

func decodeLost(text []byte) (n survivor.Notice, err error) {
	if body, intact := textsum.Cut(text); !intact || json.Unmarshal(body, &n) != nil {
		return survivor.Notice{}, errors.New("it is damaged")
	}
	return n, nil
}
