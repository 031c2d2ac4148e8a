--
-- PostgreSQL database dump
--


-- Dumped from database version 15.18 (Debian 15.18-0+deb12u1)
-- Dumped by pg_dump version 15.18 (Debian 15.18-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: prices_add_partitions(timestamp with time zone[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.prices_add_partitions(months timestamp with time zone[]) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET "TimeZone" TO 'UTC'
    SET "DateStyle" TO 'iso'
    SET lock_timeout TO '1s'
    AS $_$
DECLARE
  parent regclass := 'public.prices';
  storage text := (SELECT ' WITH (' || array_to_string(reloptions, ', ') || ')' FROM pg_class
    WHERE oid = to_regclass(parent || '_default'));
  gap record;
  restriction text;
BEGIN
  IF NOT has_column_privilege(session_user, parent, 'id', 'INSERT') THEN
    RAISE insufficient_privilege;
  END IF;
  FOR gap IN SELECT *, date_trunc('month', low) IN (SELECT date_trunc('month', unnest(months))) AS needed
  FROM (WITH bounds AS (
    SELECT coalesce(bound[1]::timestamptz, '-infinity') AS low, coalesce(bound[2]::timestamptz, 'infinity') AS high
    FROM pg_inherits JOIN pg_class ON oid = inhrelid, regexp_match(pg_get_expr(relpartbound, 0),
      $$FROM [(](?:'(.*)'|MINVALUE)[)] TO [(](?:'(.*)'|MAXVALUE)[)]$$) bound
    WHERE inhparent = parent AND bound IS NOT NULL AND pg_get_partkeydef(inhparent) = 'RANGE (round_time)'
  ), ranges AS (
    SELECT low, lead(low) OVER (ORDER BY low) AS high FROM (
      SELECT generate_series('2020-01-01', now() + '3 months', '1 month')
      UNION SELECT unnest(ARRAY[low, high]) FROM bounds
    ) cuts (low)
  )
  SELECT low, high, CASE WHEN low = date_trunc('month', low) AND to_regclass(monthly) IS NULL
    THEN monthly ELSE monthly || to_char(low, '_DD_HH24MI') END AS child
  FROM ranges, pg_class, concat(relnamespace::regnamespace, '.prices_', to_char(low, 'YYYY_MM')) monthly
  WHERE oid = parent AND pg_get_partkeydef(oid) = 'RANGE (round_time)'
    AND low >= '2020-01-01' AND date_trunc('month', low) <= now() + '2 months'
    AND NOT EXISTS (SELECT FROM bounds WHERE bounds.low <= ranges.low AND ranges.low < bounds.high)) gaps ORDER BY low
  LOOP
    CONTINUE WHEN gap.high <= now() AND gap.needed IS NOT TRUE;
    BEGIN
      EXECUTE format('CREATE TABLE %s PARTITION OF %s FOR VALUES FROM (%L) TO (%L)%s',
        gap.child, parent, gap.low, gap.high, storage);
    EXCEPTION WHEN duplicate_table OR invalid_object_definition OR check_violation THEN
      CONTINUE; -- another writer was faster, or the default partition has rows for this month
    WHEN lock_not_available THEN
      EXIT WHEN gap.low > ALL (months) AND gap.needed IS NOT TRUE; -- the next call tries again
      RAISE;
    END;
  END LOOP;
  FOR restriction IN WITH parts AS (
    SELECT oid::regclass AS part, relowner, relacl, relrowsecurity AS secured,
      ARRAY(SELECT polname::text FROM pg_policy WHERE polrelid = pg_class.oid) AS policies FROM pg_class
    WHERE relispartition AND pg_partition_root(oid) = parent AND pg_has_role(relowner, 'USAGE')
  )
  SELECT format('REVOKE %s ON %s FROM %s CASCADE',
    string_agg(concat(privilege_type, ' (' || quote_ident(attname) || ')'), ', '),
    part, coalesce(nullif(grantee, 0)::regrole::text, 'PUBLIC'))
  FROM parts, LATERAL (SELECT NULL, relacl UNION ALL
    SELECT attname::text, attacl FROM pg_attribute WHERE attrelid = part AND NOT attisdropped) lists (attname, list),
    aclexplode(list)
  WHERE grantor = relowner AND grantee <> grantor AND (NOT coalesce(
      has_column_privilege(grantee, parent, attname, privilege_type), has_table_privilege(grantee, parent, privilege_type))
    OR privilege_type <> 'SELECT' AND grantee IN (SELECT given.grantee FROM pg_default_acl, aclexplode(defaclacl) given))
  GROUP BY part, grantee
  UNION ALL
  SELECT format(concat('LOCK TABLE ONLY %1$s; ', -- readers lock the parent first too
    'DROP POLICY IF EXISTS follow_parent ON %2$s; ALTER TABLE %2$s %3$s ROW LEVEL SECURITY',
    CASE WHEN relrowsecurity THEN '; CREATE POLICY follow_parent ON %2$s FOR SELECT '
      'USING (EXISTS (SELECT FROM %1$s p WHERE p.id = %2$s.id AND p.round_time = %2$s.round_time))' END),
    parent, part, CASE WHEN wanted THEN 'ENABLE' ELSE 'DISABLE' END)
  FROM parts JOIN pg_class ON oid = parent,
    LATERAL (SELECT relrowsecurity OR secured AND 'follow_parent' <> ANY (policies)) security (wanted)
  WHERE secured <> wanted OR relrowsecurity <> ('follow_parent' = ANY (policies))
  ORDER BY 1 DESC
  LOOP
    BEGIN
      EXECUTE restriction;
    EXCEPTION WHEN lock_not_available THEN
      EXIT; -- the next call tries again
    END;
  END LOOP;
END $_$;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: price_store; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.price_store (
    single boolean DEFAULT true NOT NULL,
    id text NOT NULL,
    CONSTRAINT price_store_one_row CHECK (single)
);


--
-- Name: TABLE price_store; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON TABLE public.price_store IS 'A single row with a random ID, which nodes compare to detect that they share this database';


--
-- Name: COLUMN price_store.single; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.price_store.single IS 'Always true, which limits the table to one row';


--
-- Name: COLUMN price_store.id; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.price_store.id IS 'Random ID of this database';


--
-- Name: prices; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.prices (
    id text NOT NULL,
    network text NOT NULL,
    pair text NOT NULL,
    price numeric NOT NULL,
    first_signer text NOT NULL,
    sign_data jsonb NOT NULL,
    proof jsonb NOT NULL,
    lowest numeric NOT NULL,
    highest numeric NOT NULL,
    observers integer NOT NULL,
    round_time timestamp with time zone NOT NULL,
    observed_time timestamp(3) with time zone NOT NULL,
    lastsigned_time timestamp(3) with time zone NOT NULL,
    created_time timestamp(3) with time zone DEFAULT now() NOT NULL,
    CONSTRAINT prices_digits CHECK (((price = (price)::numeric(38,18)) AND (scale(price) <= 18) AND (lowest = (lowest)::numeric(38,18)) AND (scale(lowest) <= 18) AND (highest = (highest)::numeric(38,18)) AND (scale(highest) <= 18))),
    CONSTRAINT prices_length CHECK ((octet_length((((((id || network) || pair) || first_signer) || (sign_data)::text) || (proof)::text)) <= 16384)),
    CONSTRAINT prices_price_positive CHECK (((price > (0)::numeric) AND (price <> 'NaN'::numeric))),
    CONSTRAINT prices_proof_array CHECK ((jsonb_typeof(proof) = 'array'::text)),
    CONSTRAINT prices_round_begun CHECK ((round_time < (created_time + '01:00:00'::interval))),
    CONSTRAINT prices_sign_data_array CHECK ((jsonb_typeof(sign_data) = 'array'::text))
)
PARTITION BY RANGE (round_time);


--
-- Name: TABLE prices; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON TABLE public.prices IS 'One row per pair and round: a price with its signatures, which anyone can verify offline';


--
-- Name: COLUMN prices.id; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.id IS 'EIP-712 digest of the signed columns';


--
-- Name: COLUMN prices.network; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.network IS 'Name of the network that signed the price';


--
-- Name: COLUMN prices.pair; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.pair IS 'Base and quote asset, such as ETH-USD';


--
-- Name: COLUMN prices.price; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.price IS 'Median of the observed prices, in the quote asset';


--
-- Name: COLUMN prices.first_signer; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.first_signer IS 'Address of the member who proposed the price';


--
-- Name: COLUMN prices.sign_data; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.sign_data IS 'Signers and their signatures of the Merkle root';


--
-- Name: COLUMN prices.proof; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.proof IS 'Merkle proof from id to the signed root';


--
-- Name: COLUMN prices.lowest; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.lowest IS 'Lowest observed price (not covered by the proof)';


--
-- Name: COLUMN prices.highest; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.highest IS 'Highest observed price (not covered by the proof)';


--
-- Name: COLUMN prices.observers; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.observers IS 'Number of observations (not covered by the proof)';


--
-- Name: COLUMN prices.round_time; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.round_time IS 'Start of the round';


--
-- Name: COLUMN prices.observed_time; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.observed_time IS 'Median time of the observations';


--
-- Name: COLUMN prices.lastsigned_time; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.lastsigned_time IS 'Time of the last signature (not covered by the proof)';


--
-- Name: COLUMN prices.created_time; Type: COMMENT; Schema: public; Owner: -
--

COMMENT ON COLUMN public.prices.created_time IS 'Time when the row was inserted (not covered by the proof)';


--
-- Name: prices_2025_01; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.prices_2025_01 (
    id text NOT NULL,
    network text NOT NULL,
    pair text NOT NULL,
    price numeric NOT NULL,
    first_signer text NOT NULL,
    sign_data jsonb NOT NULL,
    proof jsonb NOT NULL,
    lowest numeric NOT NULL,
    highest numeric NOT NULL,
    observers integer NOT NULL,
    round_time timestamp with time zone NOT NULL,
    observed_time timestamp(3) with time zone NOT NULL,
    lastsigned_time timestamp(3) with time zone NOT NULL,
    created_time timestamp(3) with time zone DEFAULT now() NOT NULL,
    CONSTRAINT prices_digits CHECK (((price = (price)::numeric(38,18)) AND (scale(price) <= 18) AND (lowest = (lowest)::numeric(38,18)) AND (scale(lowest) <= 18) AND (highest = (highest)::numeric(38,18)) AND (scale(highest) <= 18))),
    CONSTRAINT prices_length CHECK ((octet_length((((((id || network) || pair) || first_signer) || (sign_data)::text) || (proof)::text)) <= 16384)),
    CONSTRAINT prices_price_positive CHECK (((price > (0)::numeric) AND (price <> 'NaN'::numeric))),
    CONSTRAINT prices_proof_array CHECK ((jsonb_typeof(proof) = 'array'::text)),
    CONSTRAINT prices_round_begun CHECK ((round_time < (created_time + '01:00:00'::interval))),
    CONSTRAINT prices_sign_data_array CHECK ((jsonb_typeof(sign_data) = 'array'::text))
)
WITH (autovacuum_vacuum_insert_scale_factor='0', autovacuum_vacuum_insert_threshold='20000');


--
-- Name: prices_2025_02; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.prices_2025_02 (
    id text NOT NULL,
    network text NOT NULL,
    pair text NOT NULL,
    price numeric NOT NULL,
    first_signer text NOT NULL,
    sign_data jsonb NOT NULL,
    proof jsonb NOT NULL,
    lowest numeric NOT NULL,
    highest numeric NOT NULL,
    observers integer NOT NULL,
    round_time timestamp with time zone NOT NULL,
    observed_time timestamp(3) with time zone NOT NULL,
    lastsigned_time timestamp(3) with time zone NOT NULL,
    created_time timestamp(3) with time zone DEFAULT now() NOT NULL,
    CONSTRAINT prices_digits CHECK (((price = (price)::numeric(38,18)) AND (scale(price) <= 18) AND (lowest = (lowest)::numeric(38,18)) AND (scale(lowest) <= 18) AND (highest = (highest)::numeric(38,18)) AND (scale(highest) <= 18))),
    CONSTRAINT prices_length CHECK ((octet_length((((((id || network) || pair) || first_signer) || (sign_data)::text) || (proof)::text)) <= 16384)),
    CONSTRAINT prices_price_positive CHECK (((price > (0)::numeric) AND (price <> 'NaN'::numeric))),
    CONSTRAINT prices_proof_array CHECK ((jsonb_typeof(proof) = 'array'::text)),
    CONSTRAINT prices_round_begun CHECK ((round_time < (created_time + '01:00:00'::interval))),
    CONSTRAINT prices_sign_data_array CHECK ((jsonb_typeof(sign_data) = 'array'::text))
)
WITH (autovacuum_vacuum_insert_scale_factor='0', autovacuum_vacuum_insert_threshold='20000');


--
-- Name: prices_2025_03; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.prices_2025_03 (
    id text NOT NULL,
    network text NOT NULL,
    pair text NOT NULL,
    price numeric NOT NULL,
    first_signer text NOT NULL,
    sign_data jsonb NOT NULL,
    proof jsonb NOT NULL,
    lowest numeric NOT NULL,
    highest numeric NOT NULL,
    observers integer NOT NULL,
    round_time timestamp with time zone NOT NULL,
    observed_time timestamp(3) with time zone NOT NULL,
    lastsigned_time timestamp(3) with time zone NOT NULL,
    created_time timestamp(3) with time zone DEFAULT now() NOT NULL,
    CONSTRAINT prices_digits CHECK (((price = (price)::numeric(38,18)) AND (scale(price) <= 18) AND (lowest = (lowest)::numeric(38,18)) AND (scale(lowest) <= 18) AND (highest = (highest)::numeric(38,18)) AND (scale(highest) <= 18))),
    CONSTRAINT prices_length CHECK ((octet_length((((((id || network) || pair) || first_signer) || (sign_data)::text) || (proof)::text)) <= 16384)),
    CONSTRAINT prices_price_positive CHECK (((price > (0)::numeric) AND (price <> 'NaN'::numeric))),
    CONSTRAINT prices_proof_array CHECK ((jsonb_typeof(proof) = 'array'::text)),
    CONSTRAINT prices_round_begun CHECK ((round_time < (created_time + '01:00:00'::interval))),
    CONSTRAINT prices_sign_data_array CHECK ((jsonb_typeof(sign_data) = 'array'::text))
)
WITH (autovacuum_vacuum_insert_scale_factor='0', autovacuum_vacuum_insert_threshold='20000');


--
-- Name: prices_2027_01; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.prices_2027_01 (
    id text NOT NULL,
    network text NOT NULL,
    pair text NOT NULL,
    price numeric NOT NULL,
    first_signer text NOT NULL,
    sign_data jsonb NOT NULL,
    proof jsonb NOT NULL,
    lowest numeric NOT NULL,
    highest numeric NOT NULL,
    observers integer NOT NULL,
    round_time timestamp with time zone NOT NULL,
    observed_time timestamp(3) with time zone NOT NULL,
    lastsigned_time timestamp(3) with time zone NOT NULL,
    created_time timestamp(3) with time zone DEFAULT now() NOT NULL,
    CONSTRAINT prices_digits CHECK (((price = (price)::numeric(38,18)) AND (scale(price) <= 18) AND (lowest = (lowest)::numeric(38,18)) AND (scale(lowest) <= 18) AND (highest = (highest)::numeric(38,18)) AND (scale(highest) <= 18))),
    CONSTRAINT prices_length CHECK ((octet_length((((((id || network) || pair) || first_signer) || (sign_data)::text) || (proof)::text)) <= 16384)),
    CONSTRAINT prices_price_positive CHECK (((price > (0)::numeric) AND (price <> 'NaN'::numeric))),
    CONSTRAINT prices_proof_array CHECK ((jsonb_typeof(proof) = 'array'::text)),
    CONSTRAINT prices_round_begun CHECK ((round_time < (created_time + '01:00:00'::interval))),
    CONSTRAINT prices_sign_data_array CHECK ((jsonb_typeof(sign_data) = 'array'::text))
)
WITH (autovacuum_vacuum_insert_scale_factor='0', autovacuum_vacuum_insert_threshold='20000');


--
-- Name: prices_2027_02; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.prices_2027_02 (
    id text NOT NULL,
    network text NOT NULL,
    pair text NOT NULL,
    price numeric NOT NULL,
    first_signer text NOT NULL,
    sign_data jsonb NOT NULL,
    proof jsonb NOT NULL,
    lowest numeric NOT NULL,
    highest numeric NOT NULL,
    observers integer NOT NULL,
    round_time timestamp with time zone NOT NULL,
    observed_time timestamp(3) with time zone NOT NULL,
    lastsigned_time timestamp(3) with time zone NOT NULL,
    created_time timestamp(3) with time zone DEFAULT now() NOT NULL,
    CONSTRAINT prices_digits CHECK (((price = (price)::numeric(38,18)) AND (scale(price) <= 18) AND (lowest = (lowest)::numeric(38,18)) AND (scale(lowest) <= 18) AND (highest = (highest)::numeric(38,18)) AND (scale(highest) <= 18))),
    CONSTRAINT prices_length CHECK ((octet_length((((((id || network) || pair) || first_signer) || (sign_data)::text) || (proof)::text)) <= 16384)),
    CONSTRAINT prices_price_positive CHECK (((price > (0)::numeric) AND (price <> 'NaN'::numeric))),
    CONSTRAINT prices_proof_array CHECK ((jsonb_typeof(proof) = 'array'::text)),
    CONSTRAINT prices_round_begun CHECK ((round_time < (created_time + '01:00:00'::interval))),
    CONSTRAINT prices_sign_data_array CHECK ((jsonb_typeof(sign_data) = 'array'::text))
)
WITH (autovacuum_vacuum_insert_scale_factor='0', autovacuum_vacuum_insert_threshold='20000');


--
-- Name: prices_2027_03; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.prices_2027_03 (
    id text NOT NULL,
    network text NOT NULL,
    pair text NOT NULL,
    price numeric NOT NULL,
    first_signer text NOT NULL,
    sign_data jsonb NOT NULL,
    proof jsonb NOT NULL,
    lowest numeric NOT NULL,
    highest numeric NOT NULL,
    observers integer NOT NULL,
    round_time timestamp with time zone NOT NULL,
    observed_time timestamp(3) with time zone NOT NULL,
    lastsigned_time timestamp(3) with time zone NOT NULL,
    created_time timestamp(3) with time zone DEFAULT now() NOT NULL,
    CONSTRAINT prices_digits CHECK (((price = (price)::numeric(38,18)) AND (scale(price) <= 18) AND (lowest = (lowest)::numeric(38,18)) AND (scale(lowest) <= 18) AND (highest = (highest)::numeric(38,18)) AND (scale(highest) <= 18))),
    CONSTRAINT prices_length CHECK ((octet_length((((((id || network) || pair) || first_signer) || (sign_data)::text) || (proof)::text)) <= 16384)),
    CONSTRAINT prices_price_positive CHECK (((price > (0)::numeric) AND (price <> 'NaN'::numeric))),
    CONSTRAINT prices_proof_array CHECK ((jsonb_typeof(proof) = 'array'::text)),
    CONSTRAINT prices_round_begun CHECK ((round_time < (created_time + '01:00:00'::interval))),
    CONSTRAINT prices_sign_data_array CHECK ((jsonb_typeof(sign_data) = 'array'::text))
)
WITH (autovacuum_vacuum_insert_scale_factor='0', autovacuum_vacuum_insert_threshold='20000');


--
-- Name: prices_default; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.prices_default (
    id text NOT NULL,
    network text NOT NULL,
    pair text NOT NULL,
    price numeric NOT NULL,
    first_signer text NOT NULL,
    sign_data jsonb NOT NULL,
    proof jsonb NOT NULL,
    lowest numeric NOT NULL,
    highest numeric NOT NULL,
    observers integer NOT NULL,
    round_time timestamp with time zone NOT NULL,
    observed_time timestamp(3) with time zone NOT NULL,
    lastsigned_time timestamp(3) with time zone NOT NULL,
    created_time timestamp(3) with time zone DEFAULT now() NOT NULL,
    CONSTRAINT prices_digits CHECK (((price = (price)::numeric(38,18)) AND (scale(price) <= 18) AND (lowest = (lowest)::numeric(38,18)) AND (scale(lowest) <= 18) AND (highest = (highest)::numeric(38,18)) AND (scale(highest) <= 18))),
    CONSTRAINT prices_length CHECK ((octet_length((((((id || network) || pair) || first_signer) || (sign_data)::text) || (proof)::text)) <= 16384)),
    CONSTRAINT prices_price_positive CHECK (((price > (0)::numeric) AND (price <> 'NaN'::numeric))),
    CONSTRAINT prices_proof_array CHECK ((jsonb_typeof(proof) = 'array'::text)),
    CONSTRAINT prices_round_begun CHECK ((round_time < (created_time + '01:00:00'::interval))),
    CONSTRAINT prices_sign_data_array CHECK ((jsonb_typeof(sign_data) = 'array'::text))
)
WITH (autovacuum_vacuum_insert_scale_factor='0', autovacuum_vacuum_insert_threshold='20000');


--
-- Name: prices_2025_01; Type: TABLE ATTACH; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices ATTACH PARTITION public.prices_2025_01 FOR VALUES FROM ('2025-01-01 00:00:00+00') TO ('2025-02-01 00:00:00+00');


--
-- Name: prices_2025_02; Type: TABLE ATTACH; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices ATTACH PARTITION public.prices_2025_02 FOR VALUES FROM ('2025-02-01 00:00:00+00') TO ('2025-03-01 00:00:00+00');


--
-- Name: prices_2025_03; Type: TABLE ATTACH; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices ATTACH PARTITION public.prices_2025_03 FOR VALUES FROM ('2025-03-01 00:00:00+00') TO ('2025-04-01 00:00:00+00');


--
-- Name: prices_2027_01; Type: TABLE ATTACH; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices ATTACH PARTITION public.prices_2027_01 FOR VALUES FROM ('2027-01-01 00:00:00+00') TO ('2027-02-01 00:00:00+00');


--
-- Name: prices_2027_02; Type: TABLE ATTACH; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices ATTACH PARTITION public.prices_2027_02 FOR VALUES FROM ('2027-02-01 00:00:00+00') TO ('2027-03-01 00:00:00+00');


--
-- Name: prices_2027_03; Type: TABLE ATTACH; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices ATTACH PARTITION public.prices_2027_03 FOR VALUES FROM ('2027-03-01 00:00:00+00') TO ('2027-04-01 00:00:00+00');


--
-- Name: prices_default; Type: TABLE ATTACH; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices ATTACH PARTITION public.prices_default DEFAULT;


--
-- Data for Name: price_store; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.price_store VALUES (true, 'ed229e91-aee4-43cb-8fd8-b9a4c512bed4');


--
-- Data for Name: prices_2025_01; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.prices_2025_01 VALUES ('0x2a073bf3c644d1cc86840d6160b2e5f8a34a0f6ab87b0802ff0f53f9c69023fe', 'cluster', 'ETH-USD', 3000.22, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xe290f36663a89ff5dae674b4466241244b1968c3ba0011b24b3e6dc5b0ef038c7ffb7d1d583409cb772614d8e0940e400dedadf397f070e3c625a25b65a139431c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x65b4907e908c3e2d5d016c9f255e24124e2003d6dac72d4b18ebab4ab82f86f923c118c86c1a75652525ba0a8e5e6518de09ebc3e54d010c97872a4f6be7e9cc1c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x45ffe174af4ceff4a3a65334b5a71fc540a99a8a45a5e1d856e4f710934a978c11b7d8a5d647aa70779d1846134f653793d98a546955d86d6bd8864edb3490721c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x4a467e776fb12ff95af382cd1e814baf20283defdbefeb644c29d95276ca888f6c4579bba51e2f8b86423ef6205f7d672c4aec8d91222ddd26db41420bb1d8121c"}]', '["0xcb2e2ae73b73982db1349ad18c76cad5873906bd7a0f161000ee81487d4beadf"]', 3000.21, 3000.24, 4, '2025-01-31 23:59:00+00', '2025-01-31 23:59:00+00', '2025-01-31 23:59:00+00', '2027-01-09 15:09:08.811+00');
INSERT INTO public.prices_2025_01 VALUES ('0x4d147423d3442e756367490608040f595df9372870bbdfda90211a6883fb7d6f', 'cluster', 'ETH-USD', 3010.22, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xa19c4cc29c520224733737abdd3dd9dc8e02bb907269761d458f10aa8f2204067983d363ce60001ba3e5e7512696a4caa0949818d42ab1d42c82df14a4a08e1a1c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xd9fdb797dabf92faf09ba42e6ac429ba0e520a0c88a7cfd7c93c6f41f6529c7121abf4d5d1a17fe7c64e20e1435f56086daefc3b061ef68b40afa35b37dbec491c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0xb6af9f178cac16027f1b7046c81f68c572a692c7e7b5b8876e6da4e6bd1ecf622bf9cada24dffe2897365464a87afcd83ff59f5c9988bd1aa6cfcff607e02ac51b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x5819893280160838a82f88be1b95a1924df93561ad02a2d30ceba499f9db29dc6f82507a34c3340abeaa9a99bb8fdf4e1aebc86bba20e5a10e111943556393521b"}]', '["0x513b0f7b34177627ff876f07aa8762801936d9eeffbb63f0deb436a7267762c8"]', 3010.21, 3010.24, 4, '2025-01-31 23:59:05+00', '2025-01-31 23:59:05+00', '2025-01-31 23:59:05+00', '2027-01-09 15:09:08.811+00');


--
-- Data for Name: prices_2025_02; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.prices_2025_02 VALUES ('0x1e4884a5d89bbb9d0b0424eb1fdf935788dfdd8f382aa1398d321ff0569ec476', 'cluster', 'ETH-USD', 3100.22, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x16b9c7f6c7e33f33ab5e1941d6bd370a609676d49df2bd1fd62425cbd0c4088a4f51a150c9cb5ad99163725eb88db78f0e9ad6359d461ef0b06698d605ca77ce1c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x4bfb733aeb917326589984a991e68652d981f03f66226a0c3637fee2fa0ee1b011ee41261014c3709a751939b429472f9a95e4b9a483820dba2f9f9be6a81dcd1c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x66fd0eae2e61a81740892ea678d21ea36bd20fd9825bca7182bf850936f745dd78b06ce35c14634bd31c777ee2e6be88f8fbfc8ca413c4ea70bc20ea760a95951b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x12cc9233656af3b61191fed8e3e4d26375645900eecd529b49764c0cfe46b0602ffa05a0c2cd2a6bcb3aec4f883e5e1995bee0c49b124da18e9d01985c1dc8791c"}]', '["0xe6ca3d514942dd6dcdd5bab0f98bec2c5ba6924f1278536d7f6c4dfce13ca70c"]', 3100.21, 3100.24, 4, '2025-02-01 00:00:00+00', '2025-02-01 00:00:00+00', '2025-02-01 00:00:00+00', '2027-01-09 15:09:08.811+00');
INSERT INTO public.prices_2025_02 VALUES ('0xfe1b486b97afaae9e057a23fdc432ba53deb51a2400a09412321394a0b599af6', 'cluster', 'ETH-USD', 3110.22, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x66c043a3f0356865cefd0d552ec9a6a76ed0682aaa8878708209b0927046afca18a833377266cd37fe070c16876c4e3a3a4aebc8df71166dd447a2c3010430421c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xc41dfab8b8c502c5ab692fc9b69e5bfb2928b85fc27a5ac7ad1d6dee2cbf8fa40a191ed1f8375069584fa45287677d43a41a272b853716067ef4605bba7aaab91b"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0xb8764832bd735b5b52f9941d1c4cea8ab083465521c5ca88ef7a2b7a22623c92776b6ed7abce041cb988fabadc54c1a66e45f1d082674e7463c0cb8d02df01bd1b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x7e117b48b7501075269d30a9f64dc9dd1a7ffa5d1c9af26c1a83576657fd1f1f495d1a3a8ec82bc4f6c6c10be72da9af14de6dc27dd3bc8b10e628c6bb1029e11b"}]', '["0x279be7d792ab55ee219dc04b22f4643433cfdc975ec707dbaa65e46d54d5861e"]', 3110.21, 3110.24, 4, '2025-02-01 00:00:05+00', '2025-02-01 00:00:05+00', '2025-02-01 00:00:05+00', '2027-01-09 15:09:08.811+00');


--
-- Data for Name: prices_2025_03; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.prices_2025_03 VALUES ('0x4c4343eb62fbde3be01d7900b71d6ffafb7e4e786f500afad41272825e2163ca', 'cluster', 'ETH-USD', 3210.22, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x1b4ed10413145ef58f8ca51b42a6689b401a7ebb347c572c74aedd6c8e3c2b2c2321dd9b75b23632cc67ca71a4ebbc35f0e0a392a19bb3424dc29958949fe53b1b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xe74f1f70f5b3914c612b47816ea92c28a08c1a9eaa1f25da7eb04fb06abab9e62b4f90d43301be318b91b92e99d3f28f76593c0184f5c5913781f66f1dfdf0031c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x1687129afa335b16b11d367a1a9ef4f4c84cb553161f42a7372ff631f50ab2397796be5acf405cc39ef9e23381b8562a2e791ba17a5cbdc073f8bd873504eb2c1c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0xe37b2223182e60c7e6cfcb23593fdbf165102d391a7acf8f2611357cc2dfa721269d95ec915ac689702a15a8c33715ef72c36862513eebe5ff3ee186d4f6a3331c"}]', '["0x5967d905f0fa2126c0935c1335d4075a697ba8c95eb2c88130bf9554b301d662"]', 3210.21, 3210.24, 4, '2025-03-13 00:00:05+00', '2025-03-13 00:00:05+00', '2025-03-13 00:00:05+00', '2027-01-09 15:09:08.811+00');
INSERT INTO public.prices_2025_03 VALUES ('0xc1b6ee8504dc1e2822e61a1ab4e75949ebb5ccff3c2a28fcb07277d8af94cc19', 'cluster', 'ETH-USD', 3200.22, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xdfd72d5eaf3fc4aa0818413380d1df4fc91a635dc0b212c86e37273cc5808d786c482d9bd403662216dc764541f4fb4836787f9ed7d9c9c3e720ff97dce755dc1c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x35be04816c682eede2954629a9d3908606f7bf5ba1787cbf1dd1e88239eb345d7ae5147f68814d9113faa2dee17cb99818722253dd1adb74146bc77f5102cd081b"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x938a821e2e3d033125cbff567ab9b964d24783193b8044509e91bc72692a90bb542804bb5e118f2fb7758347789921c7bad4ca444bcf0af23049cc108b62dd351b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x017f8e6f8769eb82f29394bfc94a39963954c3754f2181bf00dbe18fe50499ea5a5c7d80f81fed53f9f6cc55db7d3a7db9ab325620d328f5dda61ae86d4bbbf11b"}]', '["0xf42958e808f2fd7c7f2b0a96a3a2e22465893805fbbacda79abea7d27f0c5973"]', 3200.21, 3200.24, 4, '2025-03-13 00:00:00+00', '2025-03-13 00:00:00+00', '2025-03-13 00:00:00+00', '2027-01-09 15:09:08.811+00');


--
-- Data for Name: prices_2027_01; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: prices_2027_02; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: prices_2027_03; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: prices_default; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Name: price_store price_store_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.price_store
    ADD CONSTRAINT price_store_pkey PRIMARY KEY (single);


--
-- Name: prices prices_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices
    ADD CONSTRAINT prices_pkey PRIMARY KEY (id, round_time);


--
-- Name: prices_2025_01 prices_2025_01_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices_2025_01
    ADD CONSTRAINT prices_2025_01_pkey PRIMARY KEY (id, round_time);


--
-- Name: prices_2025_02 prices_2025_02_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices_2025_02
    ADD CONSTRAINT prices_2025_02_pkey PRIMARY KEY (id, round_time);


--
-- Name: prices_2025_03 prices_2025_03_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices_2025_03
    ADD CONSTRAINT prices_2025_03_pkey PRIMARY KEY (id, round_time);


--
-- Name: prices_2027_01 prices_2027_01_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices_2027_01
    ADD CONSTRAINT prices_2027_01_pkey PRIMARY KEY (id, round_time);


--
-- Name: prices_2027_02 prices_2027_02_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices_2027_02
    ADD CONSTRAINT prices_2027_02_pkey PRIMARY KEY (id, round_time);


--
-- Name: prices_2027_03 prices_2027_03_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices_2027_03
    ADD CONSTRAINT prices_2027_03_pkey PRIMARY KEY (id, round_time);


--
-- Name: prices_default prices_default_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices_default
    ADD CONSTRAINT prices_default_pkey PRIMARY KEY (id, round_time);


--
-- Name: prices_created_time; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_created_time ON ONLY public.prices USING btree (created_time, id);


--
-- Name: prices_2025_01_created_time_id_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2025_01_created_time_id_idx ON public.prices_2025_01 USING btree (created_time, id);


--
-- Name: prices_pair; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_pair ON ONLY public.prices USING btree (network, pair, round_time);


--
-- Name: prices_2025_01_network_pair_round_time_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2025_01_network_pair_round_time_idx ON public.prices_2025_01 USING btree (network, pair, round_time);


--
-- Name: prices_candles; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_candles ON ONLY public.prices USING btree (network, pair, round_time) INCLUDE (price, lowest, highest);


--
-- Name: prices_2025_01_network_pair_round_time_price_lowest_highest_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2025_01_network_pair_round_time_price_lowest_highest_idx ON public.prices_2025_01 USING btree (network, pair, round_time) INCLUDE (price, lowest, highest);


--
-- Name: prices_round_time; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_round_time ON ONLY public.prices USING btree (round_time, network, pair);


--
-- Name: prices_2025_01_round_time_network_pair_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2025_01_round_time_network_pair_idx ON public.prices_2025_01 USING btree (round_time, network, pair);


--
-- Name: prices_2025_02_created_time_id_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2025_02_created_time_id_idx ON public.prices_2025_02 USING btree (created_time, id);


--
-- Name: prices_2025_02_network_pair_round_time_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2025_02_network_pair_round_time_idx ON public.prices_2025_02 USING btree (network, pair, round_time);


--
-- Name: prices_2025_02_network_pair_round_time_price_lowest_highest_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2025_02_network_pair_round_time_price_lowest_highest_idx ON public.prices_2025_02 USING btree (network, pair, round_time) INCLUDE (price, lowest, highest);


--
-- Name: prices_2025_02_round_time_network_pair_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2025_02_round_time_network_pair_idx ON public.prices_2025_02 USING btree (round_time, network, pair);


--
-- Name: prices_2025_03_created_time_id_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2025_03_created_time_id_idx ON public.prices_2025_03 USING btree (created_time, id);


--
-- Name: prices_2025_03_network_pair_round_time_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2025_03_network_pair_round_time_idx ON public.prices_2025_03 USING btree (network, pair, round_time);


--
-- Name: prices_2025_03_network_pair_round_time_price_lowest_highest_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2025_03_network_pair_round_time_price_lowest_highest_idx ON public.prices_2025_03 USING btree (network, pair, round_time) INCLUDE (price, lowest, highest);


--
-- Name: prices_2025_03_round_time_network_pair_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2025_03_round_time_network_pair_idx ON public.prices_2025_03 USING btree (round_time, network, pair);


--
-- Name: prices_2027_01_created_time_id_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2027_01_created_time_id_idx ON public.prices_2027_01 USING btree (created_time, id);


--
-- Name: prices_2027_01_network_pair_round_time_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2027_01_network_pair_round_time_idx ON public.prices_2027_01 USING btree (network, pair, round_time);


--
-- Name: prices_2027_01_network_pair_round_time_price_lowest_highest_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2027_01_network_pair_round_time_price_lowest_highest_idx ON public.prices_2027_01 USING btree (network, pair, round_time) INCLUDE (price, lowest, highest);


--
-- Name: prices_2027_01_round_time_network_pair_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2027_01_round_time_network_pair_idx ON public.prices_2027_01 USING btree (round_time, network, pair);


--
-- Name: prices_2027_02_created_time_id_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2027_02_created_time_id_idx ON public.prices_2027_02 USING btree (created_time, id);


--
-- Name: prices_2027_02_network_pair_round_time_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2027_02_network_pair_round_time_idx ON public.prices_2027_02 USING btree (network, pair, round_time);


--
-- Name: prices_2027_02_network_pair_round_time_price_lowest_highest_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2027_02_network_pair_round_time_price_lowest_highest_idx ON public.prices_2027_02 USING btree (network, pair, round_time) INCLUDE (price, lowest, highest);


--
-- Name: prices_2027_02_round_time_network_pair_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2027_02_round_time_network_pair_idx ON public.prices_2027_02 USING btree (round_time, network, pair);


--
-- Name: prices_2027_03_created_time_id_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2027_03_created_time_id_idx ON public.prices_2027_03 USING btree (created_time, id);


--
-- Name: prices_2027_03_network_pair_round_time_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2027_03_network_pair_round_time_idx ON public.prices_2027_03 USING btree (network, pair, round_time);


--
-- Name: prices_2027_03_network_pair_round_time_price_lowest_highest_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2027_03_network_pair_round_time_price_lowest_highest_idx ON public.prices_2027_03 USING btree (network, pair, round_time) INCLUDE (price, lowest, highest);


--
-- Name: prices_2027_03_round_time_network_pair_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_2027_03_round_time_network_pair_idx ON public.prices_2027_03 USING btree (round_time, network, pair);


--
-- Name: prices_default_created_time_id_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_default_created_time_id_idx ON public.prices_default USING btree (created_time, id);


--
-- Name: prices_default_network_pair_round_time_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_default_network_pair_round_time_idx ON public.prices_default USING btree (network, pair, round_time);


--
-- Name: prices_default_network_pair_round_time_price_lowest_highest_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_default_network_pair_round_time_price_lowest_highest_idx ON public.prices_default USING btree (network, pair, round_time) INCLUDE (price, lowest, highest);


--
-- Name: prices_default_round_time_network_pair_idx; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_default_round_time_network_pair_idx ON public.prices_default USING btree (round_time, network, pair);


--
-- Name: prices_2025_01_created_time_id_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_created_time ATTACH PARTITION public.prices_2025_01_created_time_id_idx;


--
-- Name: prices_2025_01_network_pair_round_time_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pair ATTACH PARTITION public.prices_2025_01_network_pair_round_time_idx;


--
-- Name: prices_2025_01_network_pair_round_time_price_lowest_highest_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_candles ATTACH PARTITION public.prices_2025_01_network_pair_round_time_price_lowest_highest_idx;


--
-- Name: prices_2025_01_pkey; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pkey ATTACH PARTITION public.prices_2025_01_pkey;


--
-- Name: prices_2025_01_round_time_network_pair_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_round_time ATTACH PARTITION public.prices_2025_01_round_time_network_pair_idx;


--
-- Name: prices_2025_02_created_time_id_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_created_time ATTACH PARTITION public.prices_2025_02_created_time_id_idx;


--
-- Name: prices_2025_02_network_pair_round_time_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pair ATTACH PARTITION public.prices_2025_02_network_pair_round_time_idx;


--
-- Name: prices_2025_02_network_pair_round_time_price_lowest_highest_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_candles ATTACH PARTITION public.prices_2025_02_network_pair_round_time_price_lowest_highest_idx;


--
-- Name: prices_2025_02_pkey; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pkey ATTACH PARTITION public.prices_2025_02_pkey;


--
-- Name: prices_2025_02_round_time_network_pair_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_round_time ATTACH PARTITION public.prices_2025_02_round_time_network_pair_idx;


--
-- Name: prices_2025_03_created_time_id_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_created_time ATTACH PARTITION public.prices_2025_03_created_time_id_idx;


--
-- Name: prices_2025_03_network_pair_round_time_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pair ATTACH PARTITION public.prices_2025_03_network_pair_round_time_idx;


--
-- Name: prices_2025_03_network_pair_round_time_price_lowest_highest_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_candles ATTACH PARTITION public.prices_2025_03_network_pair_round_time_price_lowest_highest_idx;


--
-- Name: prices_2025_03_pkey; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pkey ATTACH PARTITION public.prices_2025_03_pkey;


--
-- Name: prices_2025_03_round_time_network_pair_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_round_time ATTACH PARTITION public.prices_2025_03_round_time_network_pair_idx;


--
-- Name: prices_2027_01_created_time_id_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_created_time ATTACH PARTITION public.prices_2027_01_created_time_id_idx;


--
-- Name: prices_2027_01_network_pair_round_time_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pair ATTACH PARTITION public.prices_2027_01_network_pair_round_time_idx;


--
-- Name: prices_2027_01_network_pair_round_time_price_lowest_highest_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_candles ATTACH PARTITION public.prices_2027_01_network_pair_round_time_price_lowest_highest_idx;


--
-- Name: prices_2027_01_pkey; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pkey ATTACH PARTITION public.prices_2027_01_pkey;


--
-- Name: prices_2027_01_round_time_network_pair_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_round_time ATTACH PARTITION public.prices_2027_01_round_time_network_pair_idx;


--
-- Name: prices_2027_02_created_time_id_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_created_time ATTACH PARTITION public.prices_2027_02_created_time_id_idx;


--
-- Name: prices_2027_02_network_pair_round_time_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pair ATTACH PARTITION public.prices_2027_02_network_pair_round_time_idx;


--
-- Name: prices_2027_02_network_pair_round_time_price_lowest_highest_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_candles ATTACH PARTITION public.prices_2027_02_network_pair_round_time_price_lowest_highest_idx;


--
-- Name: prices_2027_02_pkey; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pkey ATTACH PARTITION public.prices_2027_02_pkey;


--
-- Name: prices_2027_02_round_time_network_pair_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_round_time ATTACH PARTITION public.prices_2027_02_round_time_network_pair_idx;


--
-- Name: prices_2027_03_created_time_id_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_created_time ATTACH PARTITION public.prices_2027_03_created_time_id_idx;


--
-- Name: prices_2027_03_network_pair_round_time_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pair ATTACH PARTITION public.prices_2027_03_network_pair_round_time_idx;


--
-- Name: prices_2027_03_network_pair_round_time_price_lowest_highest_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_candles ATTACH PARTITION public.prices_2027_03_network_pair_round_time_price_lowest_highest_idx;


--
-- Name: prices_2027_03_pkey; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pkey ATTACH PARTITION public.prices_2027_03_pkey;


--
-- Name: prices_2027_03_round_time_network_pair_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_round_time ATTACH PARTITION public.prices_2027_03_round_time_network_pair_idx;


--
-- Name: prices_default_created_time_id_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_created_time ATTACH PARTITION public.prices_default_created_time_id_idx;


--
-- Name: prices_default_network_pair_round_time_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pair ATTACH PARTITION public.prices_default_network_pair_round_time_idx;


--
-- Name: prices_default_network_pair_round_time_price_lowest_highest_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_candles ATTACH PARTITION public.prices_default_network_pair_round_time_price_lowest_highest_idx;


--
-- Name: prices_default_pkey; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_pkey ATTACH PARTITION public.prices_default_pkey;


--
-- Name: prices_default_round_time_network_pair_idx; Type: INDEX ATTACH; Schema: public; Owner: -
--

ALTER INDEX public.prices_round_time ATTACH PARTITION public.prices_default_round_time_network_pair_idx;


--
-- Name: SCHEMA public; Type: ACL; Schema: -; Owner: -
--

GRANT USAGE ON SCHEMA public TO released_node1;
GRANT USAGE ON SCHEMA public TO released_node2;


--
-- Name: TABLE price_store; Type: ACL; Schema: public; Owner: -
--

GRANT SELECT ON TABLE public.price_store TO released_node1;
GRANT SELECT ON TABLE public.price_store TO released_node2;


--
-- Name: TABLE prices; Type: ACL; Schema: public; Owner: -
--

GRANT SELECT ON TABLE public.prices TO released_node1;
GRANT SELECT ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.id; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(id) ON TABLE public.prices TO released_node1;
GRANT INSERT(id) ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.network; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(network) ON TABLE public.prices TO released_node1;
GRANT INSERT(network) ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.pair; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(pair) ON TABLE public.prices TO released_node1;
GRANT INSERT(pair) ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.price; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(price) ON TABLE public.prices TO released_node1;
GRANT INSERT(price) ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.first_signer; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(first_signer) ON TABLE public.prices TO released_node1;
GRANT INSERT(first_signer) ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.sign_data; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(sign_data) ON TABLE public.prices TO released_node1;
GRANT INSERT(sign_data) ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.proof; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(proof) ON TABLE public.prices TO released_node1;
GRANT INSERT(proof) ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.lowest; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(lowest) ON TABLE public.prices TO released_node1;
GRANT INSERT(lowest) ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.highest; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(highest) ON TABLE public.prices TO released_node1;
GRANT INSERT(highest) ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.observers; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(observers) ON TABLE public.prices TO released_node1;
GRANT INSERT(observers) ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.round_time; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(round_time) ON TABLE public.prices TO released_node1;
GRANT INSERT(round_time) ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.observed_time; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(observed_time) ON TABLE public.prices TO released_node1;
GRANT INSERT(observed_time) ON TABLE public.prices TO released_node2;


--
-- Name: COLUMN prices.lastsigned_time; Type: ACL; Schema: public; Owner: -
--

GRANT INSERT(lastsigned_time) ON TABLE public.prices TO released_node1;
GRANT INSERT(lastsigned_time) ON TABLE public.prices TO released_node2;


--
-- PostgreSQL database dump complete
--


