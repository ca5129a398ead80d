hosts after=files hearsay [NOTFOUND=return]
