// Package feature holds the table of features and their levels, which stores and schedulers share.
//
// A feature writes data that older releases cannot read. Its level is the number of the first
// release that understands that data. A cluster has one level in force, which never falls, and may
// use every feature up to that level. No store serves clients below [Floor], so the features up to
// that level need no condition.
//
// Code asks whether a level includes a [Feature]. It never asks whether the newest level is in
// force, because the next release would then switch the feature off until every store is upgraded.
// [Newest] only says what this release offers to others, and what it must reject.
//
// To add a feature, give it a row at the level after the last release's, and raise [Newest] to that
// level. The formats of the data directories follow from the level.
package feature
