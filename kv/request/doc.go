// Package request holds the parts that a store's raw and transactional commands share.
//
//   - Limits checks keys, values and the sizes of requests. Its errors are Invalid.
//   - Answer counts the bytes of an answer against its limit (TooLarge) and against the
//     Room that all answers share.
//   - Slab gives memory for the many small slices of an answer or a write.
//   - Clip cuts the bounds of a request to its region.
//   - Write replicates a change and releases a guard, for instance latches, when the
//     outcome of the write is known, even if the caller has gone.
//   - WrongKind refuses raw requests to a transactional cluster, and the reverse.
package request
