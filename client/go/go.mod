module hearsay.invalid/hearsay.git/client/go

go 1.19
