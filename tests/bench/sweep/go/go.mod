module driver

go 1.19

require hearsay.invalid/hearsay.git/client/go v0.0.0

replace hearsay.invalid/hearsay.git/client/go => ../../../../client/go
