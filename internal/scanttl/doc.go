// Package scanttl lets a raw scan return each pair's time to live. TiKV's protocol has no field for
// that, and needs a call for each key.
//
// The question and the answer travel in an unknown field of RawScanRequest and RawScanResponse.
// Stores of earlier releases ignore the question.
package scanttl
