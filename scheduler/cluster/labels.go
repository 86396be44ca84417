package cluster

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"
)

var (
	labelKey   = regexp.MustCompile(`^[A-Za-z0-9$]([-A-Za-z0-9_./]{0,126}[A-Za-z0-9])?$`)
	labelValue = regexp.MustCompile(`^([-A-Za-z0-9_./]{1,256})?$`)
)

// Label returns the value of a label, or "" if the store has none. Keys are case-insensitive.
func (s *Store) Label(key string) string {
	for _, l := range s.Meta.Labels {
		if strings.EqualFold(l.Key, key) {
			return l.Value
		}
	}
	return ""
}

// SetLabels gives a store labels, and deletes those whose value is empty. With replace it also
// deletes all others. The labels in the store's configuration override these when it starts.
func (c *Cluster) SetLabels(ctx context.Context, id uint64, labels []*metapb.StoreLabel, replace bool) error {
	if err := checkLabels(id, labels); err != nil {
		return err
	}
	return c.changeStore(ctx, id, func(s *Store) error {
		if replace {
			s.Meta.Labels = nil
		}
		changed, err := s.WithLabels(labels)
		if err == nil {
			s.Meta.Labels = changed.Meta.Labels
		}
		return err
	})
}

// WithLabels returns a copy of the store with labels, and without those whose value is empty.
func (s *Store) WithLabels(labels []*metapb.StoreLabel) (*Store, error) {
	if err := checkLabels(s.Meta.Id, labels); err != nil {
		return nil, err
	}
	changed, meta := *s, *s.Meta
	changed.Meta = &meta
	meta.Labels = slices.DeleteFunc(mergeLabels(meta.Labels, labels), func(l *metapb.StoreLabel) bool { return l.Value == "" })
	if meta.Size() > maxDescriptorBytes {
		return nil, &BadStore{Store: meta.Id, Why: "has too many labels"}
	}
	return &changed, nil
}

func checkLabels(store uint64, labels []*metapb.StoreLabel) error {
	for _, l := range labels {
		if !labelKey.MatchString(l.Key) || !labelValue.MatchString(l.Value) {
			return &BadStore{Store: store, Why: fmt.Sprintf("label %q=%q is not made of letters, digits and -_./", l.Key, l.Value)}
		}
	}
	return nil
}

// mergeLabels overrides known labels with new ones.
func mergeLabels(known, sent []*metapb.StoreLabel) []*metapb.StoreLabel {
	merged := slices.Clone(sent)
	for _, l := range known {
		if !slices.ContainsFunc(sent, func(s *metapb.StoreLabel) bool { return strings.EqualFold(s.Key, l.Key) }) {
			merged = append(merged, l)
		}
	}
	return merged
}

// RestoreLabels gives a store the labels that a lost scheduler knew, except those that it has. A
// store that is not known yet is added as silent since now, so that its labels wait for it. Labels
// that are not valid, and those of a removed store, are ignored.
func (c *Cluster) RestoreLabels(ctx context.Context, id uint64, labels []*metapb.StoreLabel) error {
	if id == 0 || slices.Contains(labels, nil) || checkLabels(id, labels) != nil {
		return nil
	}
	c.mu.Lock()
	err := c.checkStores(&metapb.Region{Peers: []*metapb.Peer{{StoreId: id}}})
	c.mu.Unlock()
	if err != nil {
		return nil
	}
	err = c.changeStore(ctx, id, func(s *Store) error {
		s.Meta.Labels = mergeLabels(labels, s.Meta.Labels)
		return nil
	})
	if errors.As(err, new(*StoreRemoved)) {
		return nil
	}
	return err
}
