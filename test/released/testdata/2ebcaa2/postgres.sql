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
);


--
-- Data for Name: price_store; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.price_store VALUES (true, 'cd2c90c9-7882-4c1f-9c42-715be67bd060');


--
-- Data for Name: prices; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.prices VALUES ('0x4547c5f8c4740c71ffb65009b9afce524aa7009b07a1884cca46be67487ac5f3', 'cluster', 'ETH-USD', 3280.42, '0xB1f061E9F239251CF65E20413d78620d66dB53c5', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xb7504cadad70c98f60592aab8983da7190912a7741e15939f31481bb1b337636031eaed172e29e60d472fda3a40aa26fdb5a41d3bb5f5ba3bf01c6f83110b4461c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x545a15e1c8de41909422a283c88dbe346faa02cd758cf76675a5d3302aaa622d5e761d8436dc1a8bdff336731d7d7837ee516f5fc2d0dfbe4346fc20dcbf96881b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0xb5f98720b6ed16f8134a41bef86bd483d686ffd4aff1c9f7efc354a3d146846c20cb74eafd50ff412e225fb1235be2e3b210bf7659802e626a926ac27de89bde1b"}]', '["0x87801f7677399978ffb29e0ca84afd855a96d70185af353bd07ed59052e2b67d"]', 3280.42, 3280.42, 4, '2026-12-26 21:10:20+00', '2026-12-26 21:10:20.001+00', '2026-12-26 21:10:20.029+00', '2026-12-26 21:10:24.537+00');
INSERT INTO public.prices VALUES ('0xb4b6adfe3dec7b626b9230d63947c7c4012357fb96003ac5c847bc52dd90f6f4', 'cluster', 'ETH-USD', 3280.42, '0xB1f061E9F239251CF65E20413d78620d66dB53c5', '[{"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xa4f028cc78cfac501ec598f393d7e1693ca2d2966d0c5a36d2cd2ad05a5833446bf3002fdfd12d10b5df513f7409c5d8ff90958d002ea8ead49e4a92fa7fdc901c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x16374468af4d4459069479f02144207ca673ddd83fa1fbbd33b8a457b8863e835421a5fe516714de5fd409edba00333f787d3e8316fea0433b4d6c6482ecf6f11c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x1a60cdb438f1e4810b86a9927701c087ede7c3b476f51134df6346dc03935d843c3a88729f428aa978ea5ac06cb08fc5841f387fd055dfcc16ce21b4d111a09d1b"}]', '["0x42ff434a8079970c4b771772d70422f23377010e02e169a9292a69931badff2b"]', 3280.42, 3280.42, 4, '2026-12-26 21:10:15+00', '2026-12-26 21:10:19.787+00', '2026-12-26 21:10:19.864+00', '2026-12-26 21:10:24.537+00');
INSERT INTO public.prices VALUES ('0xe32596da1838c0a4b93ba15e7c791ea721115f8b81b78009e44384ceefdcd3c2', 'cluster', 'ETH-USD', 3280.42, '0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007', '[{"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xd691a2e4a8b8148ee1f9ffc1a05d3f35631a36d5aba9b0bd29e86a7468e9b577539567c5d99791a522aedee206bc41b093f1940f75bdabbe55bf4f5330b366c31c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0xb6b88401f227fe40120a13ba6bddd1f67cc8a7982561e90c40825186263ca1413ca47e62a448874664ad06e59ab99bd7ff5f81c2180482a1616c8596348cccd41b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x170a84c54fb719414cbc892c7207955564fa7d594c776c2ba178bfb357b55ea7571b5bbb8a4c5dd1abbcb496438d6fdbe1f1ac57c8013a4d08b7b967db76612e1b"}]', '["0x4bdcf0cd4ab1d1574a54bc0dadcca3617cc177cdc24e8796c11a96c19db94730"]', 3280.42, 3280.42, 4, '2026-12-26 21:10:25+00', '2026-12-26 21:10:25.009+00', '2026-12-26 21:10:25.045+00', '2026-12-26 21:10:27.027+00');
INSERT INTO public.prices VALUES ('0xd1996ae81f96d4fb130a91f1c63b8d37bd318b656d0bb4e17540925fd8ee1676', 'cluster', 'ETH-USD', 3280.42, '0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x06955b6e6a208d1c3a32f2609699054574a6b744b359c70901e8a3f639d52ab5196099d69ce84f6781beacdcbe512ea7dd5cd601a65c8b6811f97d711e7aab511b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x47b99d7bc6c49e913181e2331ad4284da5bd5c563df31cedef3f1bb66d73051739cd51de644aa02dbb28c4ff5ac0a0d7633c0034e0162f49a683e6c4443897821b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0xc1133619e56e18ee6be367db47aa8fa59837149668a93070573d6586a64433b2593c8db957af7f9ea5f34675dc22834c9ff15c00e88d4b34e09447758fbe75dd1c"}]', '["0xf39b9c4034976349a28e0bd32e82f309b0db383617910d8a94f16f71892d89f1"]', 3280.42, 3280.42, 4, '2026-12-26 21:10:30+00', '2026-12-26 21:10:30.012+00', '2026-12-26 21:10:30.052+00', '2026-12-26 21:10:32.005+00');


--
-- Name: price_store price_store_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.price_store
    ADD CONSTRAINT price_store_pkey PRIMARY KEY (single);


--
-- Name: prices prices_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.prices
    ADD CONSTRAINT prices_pkey PRIMARY KEY (id);


--
-- Name: prices_created_time; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_created_time ON public.prices USING btree (created_time, id);


--
-- Name: prices_pair; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_pair ON public.prices USING btree (network, pair, round_time);


--
-- Name: prices_round_time; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_round_time ON public.prices USING btree (round_time, network, pair);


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


