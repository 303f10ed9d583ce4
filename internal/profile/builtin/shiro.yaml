name: shiro
title: Apache Shiro with shiro-redis
keys: ["shiro:session:{id:16+}"]
encodings: [java]
user: ["*.[org.apache.shiro.subject.support.DefaultSubjectContext_PRINCIPALS_SESSION_KEY].realmPrincipals.*.0"]
anonymous: [] # the ids are user names
fresh_ids: true
caveats:
  - A remember-me cookie still identifies a revoked user; protect pages with the authc filter, not the user filter.
