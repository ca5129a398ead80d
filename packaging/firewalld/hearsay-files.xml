<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>hearsay-files</short>
  <description>The hosts of a hearsay network get shared files from each other. Open this port if hearsay-files runs here.</description>
  <port protocol="tcp" port="4327"/>
</service>
