package isolation

import (
	"fmt"
	"strconv"
)

// Anomaly names what is wrong with a history.
type Anomaly string

// Anomalies that both checks report.
const (
	Malformed        Anomaly = "malformed"   // the history breaks the rules of Op
	Garbage          Anomaly = "garbage"     // a read returned what no transaction wrote
	AbortedRead      Anomaly = "G1a"         // a read returned a write of a failed transaction
	IntermediateRead Anomaly = "G1b"         // a read returned a write that its transaction replaced
	Internal         Anomaly = "internal"    // a read contradicts its own transaction
	LostUpdate       Anomaly = "lost-update" // two concurrent writers of a key both committed
)

// Anomalies that only Exact reports.
const (
	StaleRead    Anomaly = "stale-read"     // a read missed a commit at or before its start
	FutureRead   Anomaly = "future-read"    // a read returned a commit after its start
	BadRange     Anomaly = "bad-range"      // a range broke its order, bounds or limit
	BadTimestamp Anomaly = "bad-timestamp"  // a start is not unique, or a commit is not after it
	RealTime     Anomaly = "real-time"      // timestamps contradict the order in real time
	NoCommitTime Anomaly = "no-commit-time" // no commit time explains an unknown outcome
	Unprotected  Anomaly = "unprotected"    // a key was overwritten between a read that protects it and the commit

	NotLinearizable Anomaly = "not-linearizable" // a read without a timestamp contradicts real time
)

// Anomalies that only Lists reports. The name of a cycle ends in "-process" if the cycle
// needs the order of one client's transactions, and in "-realtime" if it needs real time.
const (
	Duplicate         Anomaly = "duplicate"          // a list holds an element twice
	IncompatibleOrder Anomaly = "incompatible-order" // of two lists of a key, neither begins with the other
	G0                Anomaly = "G0"                 // a cycle of write dependencies
	G1c               Anomaly = "G1c"                // a cycle of write and read dependencies
	GSingle           Anomaly = "G-single"           // a cycle with one anti-dependency
	GNonadjacent      Anomaly = "G-nonadjacent"      // a cycle with several, none directly after another
	G2Protected       Anomaly = "G2-protected"       // write skew in spite of reads that protect their keys
)

// A Finding is one violation of snapshot isolation.
type Finding struct {
	Anomaly Anomaly
	Text    string // names the transactions and says what is wrong
}

func (f Finding) String() string { return string(f.Anomaly) + ": " + f.Text }

type findings []Finding

func (f *findings) add(a Anomaly, format string, args ...any) {
	*f = append(*f, Finding{a, fmt.Sprintf(format, args...)})
}

// Name returns the name that findings use for the transaction with index i.
func Name(i int) string { return "T" + strconv.Itoa(i+1) }

// shown returns a value as findings show it.
func shown(value Bytes) string {
	const most = 200
	switch {
	case value == "":
		return "nothing"
	case len(value) > most:
		return fmt.Sprintf("%q... (%d bytes)", value[:most], len(value))
	}
	return strconv.Quote(string(value))
}
