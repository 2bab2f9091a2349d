-- An object of every catalog that all methods keep, for PostgreSQL 15 and later. Security labels need a provider.
create role auditor;
comment on role auditor is 'reads everything';
grant pg_read_all_stats to auditor;
alter role auditor set work_mem = '5MB';
create schema "Sales";
alter default privileges in schema "Sales" grant select on tables to auditor;
create extension citext;
create extension hstore;
create extension postgres_fdw;

create type mood as enum ('sad', 'glad');
create type pair as (a int, b text);
create type span as range (subtype = float8);
create domain positive as int check (value > 0);
create collation bytes (locale = 'C');
create conversion latin for 'LATIN1' to 'UTF8' from iso8859_1_to_utf8;
create function handle() returns language_handler language c as 'plpgsql', 'plpgsql_call_handler';
create language own handler handle;
create access method pile type table handler heap_tableam_handler;
create function first_of(pair) returns int immutable language sql as 'select $1.a';
create cast (pair as int) with function first_of;
create function passed(internal) returns internal immutable language internal as 'prsd_lextype';
create transform for pair language own (from sql with function passed(internal));
create procedure nothing() language sql as '';
create aggregate total(int) (sfunc = int4pl, stype = int);
create operator === (leftarg = int, rightarg = int, function = int4eq);
create operator class same for type int using hash as operator 1 ===, function 1 hashint4(int);
create text search parser words (start = prsd_start, gettoken = prsd_nexttoken, end = prsd_end, lextypes = prsd_lextype);
create text search template plain (init = dsimple_init, lexize = dsimple_lexize);
create text search dictionary plain (template = plain);
create text search configuration plain (copy = simple);
create server elsewhere foreign data wrapper postgres_fdw;
create user mapping for auditor server elsewhere options (user 'auditor');
create foreign table remote (id int) server elsewhere;

create table customers (
    id serial primary key, name text collate bytes, email citext, tags hstore, mood mood default 'glad', span span,
    age positive, search tsvector, shouted text generated always as (upper(name)) stored
);
create trigger search before insert or update on customers
    for each row execute function tsvector_update_trigger(search, 'pg_catalog.simple', name);
create index on customers using gin (search);
create statistics moods on mood, age from customers;
alter table customers enable row level security;
create policy adults on customers to auditor using (age > 17);
comment on table customers is 'people';
insert into customers (name, email, tags, span, age)
select 'Name ' || n, n || '@example.org', 'a=>1', '[1,2)', n from generate_series(1, 100) n;

create table sales (id int, year int, customer int references customers, primary key (id, year)) partition by list (year);
create table sales_1 partition of sales for values in (1);
create table "Sales"."Later years" partition of sales default partition by hash (id);
create table "Sales"."it's *" partition of "Sales"."Later years" for values with (modulus 1, remainder 0);
insert into sales select n, n % 3, n from generate_series(1, 100) n;
create table animals (id int generated always as identity primary key) using pile;
create table dogs (bark text, primary key (id)) inherits (animals);
insert into animals default values;
insert into dogs values (7, e'woof\n\\.');
create table pairs of pair;
alter table pairs replica identity full;
create rule kept as on delete to pairs do instead nothing;
insert into pairs values (1, 'ü');
create unlogged table scratch (id int);
create view buyers as select c.name, s.year from customers c join sales s on s.customer = c.id;
create materialized view years as select c.id, s.year from customers c join sales s on s.customer = c.id;
create sequence tickets start 40;
select nextval('tickets');
create publication feed for table customers where (id > 1), tables in schema "Sales";
create function ignore() returns event_trigger language plpgsql as 'begin end';
create event trigger ignored on sql_drop execute function ignore();
analyze;
