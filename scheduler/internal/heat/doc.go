// Package heat keeps the traffic of key ranges over time, and divides it into the rows of a heat map.
//
// It stores no keys, so its memory does not depend on their length. A layout numbers the regions in
// key order, and knows each by a hash of its start key. Traffic is stored as spans of these numbers.
// When regions split or merge, every span is renumbered to the smallest range that is known to
// contain it. Its traffic then counts in equal parts for the regions in that range.
//
// The package has no locks and no clock. Its caller numbers the steps.
package heat
