// Package keptcatalog keeps a store's copy of the catalog of keyspaces and rights.
//
// The store always has one request open with the scheduler, which responds when it has another
// catalog. The store saves that in a file, enforces it, and confirms it with its next request. It
// can therefore serve without the scheduler, and hand the catalog to a replacement.
//
// A store serves no client without a catalog, whether its file is damaged or has never been written.
package keptcatalog
