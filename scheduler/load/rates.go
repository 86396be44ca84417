package load

// Dim is one measure of traffic.
type Dim uint8

// The measures, in the order in which they are balanced.
const (
	ReadQueries Dim = iota
	ReadBytes
	ReadKeys
	WriteQueries
	WriteBytes
	WriteKeys
	Dims // their number
)

func (d Dim) String() string {
	return [...]string{"reads/s", "bytes read/s", "keys read/s", "writes/s", "bytes written/s", "keys written/s"}[d]
}

// LeaderOnly reports whether only the leader's store bears this traffic. Every replica applies writes.
func (d Dim) LeaderOnly() bool { return d < WriteBytes }

// Floor returns the rate below which a store is not worth relieving, however idle the others are.
func (d Dim) Floor() float64 { return [...]float64{100, 1 << 20, 2000, 100, 256 << 10, 200}[d] }

// Rates holds a rate per second for each measure.
type Rates [Dims]float64

// busyShare is the part of a Floor at which a region is followed on its own.
const busyShare = 1.0 / 50

func (r Rates) busy() bool {
	for d := range Dims {
		if r[d] >= d.Floor()*busyShare {
			return true
		}
	}
	return false
}

// Borne returns the part of a region's rates that the store of one replica bears.
func (r Rates) Borne(leads bool) Rates {
	for d := range Dims {
		if d.LeaderOnly() && !leads {
			r[d] = 0
		}
	}
	return r
}

// plus returns r + by * other.
func (r Rates) plus(other Rates, by float64) Rates {
	for d := range Dims {
		r[d] += by * other[d]
	}
	return r
}
