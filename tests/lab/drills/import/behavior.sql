-- A database whose rows can be copied exactly, while its behavior depends on the server.
create role dba superuser;
create role auditor bypassrls createdb noinherit;
grant dba, auditor to admin;
create database office owner app;
alter role postgres in database office set work_mem = '5MB';
alter system set timezone = 'America/New_York';
alter system set datestyle = 'SQL, DMY';
alter system set default_text_search_config = 'pg_catalog.german';
alter role admin set lock_timeout = '1min';
select pg_reload_conf();
\connect office
create extension postgres_fdw;
create server remote foreign data wrapper postgres_fdw;
alter server remote owner to app;
create user mapping for app server remote options (user 'remote', password 'hidden');
create user mapping for public server remote options (user 'guest');
create publication feed;
set role app;
create table ledger (id int primary key, amount int, booked timestamp default now());
insert into ledger values (1, 111);
alter table ledger enable row level security;
set role dba;
create view total as select sum(amount) from ledger;
create view own_total with (security_invoker) as select sum(amount) from ledger;
grant select on total to app;
grant select on ledger to auditor;
create function audit() returns bigint security definer language sql as 'select count(*) from public.ledger';
alter function audit owner to auditor;
