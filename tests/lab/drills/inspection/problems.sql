-- One problem for each check of `insights`, beside objects that must not be reported.
create table customers (id int primary key);
insert into customers select generate_series(1, 10);
create table invoices (id int primary key, customer int references customers, number int, total int, "<i>note" int);
insert into invoices select n, 1, n, n, n from generate_series(1, 100000) n;
create index duplicate on invoices (id);
create index "<i>unused" on invoices ("<i>note");
create index replica_only on invoices (number);
create index primary_only on invoices (total);
create table sessions with (autovacuum_enabled = off) as select n, repeat('x', 200) from generate_series(1, 60000) n;
create table carts as table sessions;
delete from sessions where n % 2 = 0;
delete from carts where n % 10 > 0;
vacuum carts;
analyze customers, invoices, sessions, carts;
select from invoices where total = 5;
\set ON_ERROR_STOP off
create table coupons as select 1 code from generate_series(1, 2);
create unique index concurrently invalid on coupons (code);
delete from coupons;
