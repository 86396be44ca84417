package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGapsKeepCommentsAndSignatures(t *testing.T) {
	got, err := withGaps("a.go", []byte(`// Package lab9 counts.
package lab9

import (
	"math/rand/v2"
	"slices"

	pb "github.com/pingcap/kvproto/pkg/eraftpb"
)

// Counter counts.
//
//lab:gap 9.1
type Counter struct{ seen []uint64 }

// Add counts an entry.
//
//lab:gap 9.2
func (c *Counter) Add(e *pb.Entry) { c.seen = sorted(append(c.seen, e.Index)) }

// sorted is a secret.
func sorted(s []uint64) []uint64 { slices.Sort(s); return s }

//lab:given
func draw(slices []int) int { return rand.N(len(slices)) /* any */ }
`), solvedCode{})
	require.NoError(t, err)
	require.Equal(t, `// Package lab9 counts.
package lab9

import (
	"math/rand/v2"

	pb "github.com/pingcap/kvproto/pkg/eraftpb"
)

// Counter counts.
type Counter struct {
	// TODO 9.1: add your fields.
}

// Add counts an entry.
func (c *Counter) Add(e *pb.Entry) {
	panic("TODO 9.2: write Counter.Add")
}

func draw(slices []int) int { return rand.N(len(slices)) /* any */ }
`, string(got))
}

func TestAFileWithoutDirectivesIsLeftOut(t *testing.T) {
	got, err := withGaps("a.go", []byte("package lab9\n\n// f is a secret.\nfunc f() {}\n"), solvedCode{})
	require.NoError(t, err)
	require.Nil(t, got)
}

func TestAMistakenDirectiveIsReported(t *testing.T) {
	for _, code := range []string{"//lab:gap\nfunc f() {}", "//lab:gvien\nfunc f() {}", "//lab:gap 9.1\nvar v int", "//lab:gap 9.1 return\nfunc f() {}"} {
		_, err := withGaps("a.go", []byte("package lab9\n\n"+code), solvedCode{})
		require.ErrorContains(t, err, "line 4: want //lab:given", code)
	}
}
