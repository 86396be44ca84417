package keyspace

import "github.com/flotillakv/flotilla/internal/pb/extpb"

// EncodeReport returns a report as the arguments of the scheduler's SyncCatalog.
func EncodeReport(r Report) (f extpb.GetClusterConfigRequestFields) {
	f.AddStoreID(r.Store)
	f.AddCatalogRevision(r.Stamp.Revision)
	f.AddCatalogSum(r.Stamp.Sum)
	f.AddSecured(r.Secured)
	if len(r.Offer) > 0 {
		f.AddCatalog(r.Offer)
	}
	return f
}

// DecodeReport is the inverse of EncodeReport. It does not validate the offer.
func DecodeReport(f *extpb.GetClusterConfigRequestFields) Report {
	return Report{
		Store:   f.StoreID(),
		Stamp:   Stamp{Revision: f.CatalogRevision(), Sum: f.CatalogSum()},
		Secured: f.Secured(),
		Offer:   f.Catalog(),
	}
}

// EncodeUpdate returns an update as the result of a call. The result is never empty, because that
// means a scheduler whose release has no catalog.
func EncodeUpdate(u Update) (f extpb.ClusterFields) {
	f.AddCatalogWanted(u.Wanted)
	if len(u.Catalog) > 0 {
		f.AddCatalog(u.Catalog)
	}
	return f
}

// DecodeUpdate is the inverse of EncodeUpdate. It does not validate the catalog.
func DecodeUpdate(f *extpb.ClusterFields) Update {
	return Update{Catalog: f.Catalog(), Wanted: f.CatalogWanted()}
}
