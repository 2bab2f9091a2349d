-- Every personal value contains PLANTED, in some letter case.
-- The filler makes the copy larger than the 8 MiB that one command may print.
create extension postgres_fdw;
create server elsewhere foreign data wrapper postgres_fdw options (host 'elsewhere.invalid');
create user mapping for shop server elsewhere options (password 'PLANTED');
create subscription feed connection 'host=elsewhere.invalid password=PLANTED' publication feed with (connect = false);
create role auditor;
create schema "Sales" authorization shop;
set role shop;
create table customers (
    id serial primary key,
    email varchar(80) not null unique,
    name text,
    born date not null,
    profile jsonb not null,
    phone text,
    remark text,
    shouted text generated always as (upper(name)) stored
);
create table orders (id serial primary key, buyer text references customers (email), total numeric, filler text);
create table visits (day int, ip text) partition by list (day);
create table visits_1 partition of visits for values in (1);
create table "Sales"."Cards" (code varchar(20) primary key);
create table payments (card varchar(10) references "Sales"."Cards");
create table audit (entry text);
create function audit() returns trigger language plpgsql as 'begin insert into audit values (old::text); return new; end';
create trigger audit before update on customers for each row execute function audit();
alter table customers enable always trigger audit;
insert into customers (email, name, born, profile, remark)
select 'planted' || n || '@mail.test', 'Planted ' || n, '1980-02-03', '{"tag": "PLANTED"}', 'ask help@shop.test'
from generate_series(1, 1000) n;
insert into orders (buyer, total, filler)
select 'planted' || n % 1000 + 1 || '@mail.test', n, md5(n::text) from generate_series(1, 200000) n;
insert into visits values (1, 'PLANTED');
insert into "Sales"."Cards" values ('PLANTED-1'), ('PLANTED-2');
insert into payments values ('PLANTED-1');
create materialized view names as select name from customers;
grant select on orders to auditor;
select lo_from_bytea(0, 'PLANTED');
analyze;
