apiVersion: v2
name: iarnet
description: A Git URL goes in and a running application comes out.
type: application
version: 0.1.0
appVersion: 0.1.0
