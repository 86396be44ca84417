package process

// A Network is the links of a cluster: one from each store to each other store, and
// one from each store to the scheduler. A store that is told where another one is
// is told its own link there, so every direction can fail by itself. Clients of the
// cluster are not part of it, except for gateways.
type Network struct {
	between   [][]*Link // from, to; nil to itself
	scheduler []*Link   // from
	views     []*view

	certificates *Certificates // nil for plaintext
}

// newNetwork links stores with each other and with the scheduler, by address.
func newNetwork(scheduler string, stores []string, certificates *Certificates) (*Network, error) {
	n := &Network{certificates: certificates}
	for from := range stores {
		if err := n.add(scheduler, stores, from); err != nil {
			n.close()
			return nil, err
		}
	}
	return n, nil
}

func (n *Network) add(scheduler string, stores []string, from int) (err error) {
	row, known := make([]*Link, len(stores)), map[string]*Link{}
	n.between = append(n.between, row)
	for to, address := range stores {
		if to == from {
			continue
		}
		if row[to], err = NewLink(address); err != nil {
			return err
		}
		known[address] = row[to]
	}
	up, err := NewLink(scheduler)
	if err != nil {
		return err
	}
	n.scheduler = append(n.scheduler, up)
	v, err := newView(up, known, n.certificates)
	if err != nil {
		return err
	}
	n.views = append(n.views, v)
	return nil
}

// Link is the way from one store to another, by their places in Cluster.Stores.
func (n *Network) Link(from, to int) *Link { return n.between[from][to] }

// ToScheduler is the way from a store to the scheduler.
func (n *Network) ToScheduler(from int) *Link { return n.scheduler[from] }

// Links are all links.
func (n *Network) Links() (all []*Link) {
	for _, row := range n.between {
		for _, l := range row {
			if l != nil {
				all = append(all, l)
			}
		}
	}
	return append(all, n.scheduler...)
}

// Heal heals all links.
func (n *Network) Heal() {
	for _, l := range n.Links() {
		l.Heal()
	}
}

func (n *Network) close() {
	for _, v := range n.views {
		v.close()
	}
	for _, l := range n.Links() {
		l.Close()
	}
}
