// Package closedrpc carries the calls of package closedtime between stores, over gRPC.
package closedrpc
