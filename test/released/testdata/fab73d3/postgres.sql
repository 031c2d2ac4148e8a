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

INSERT INTO public.price_store VALUES (true, '686a27d0-ea96-4dbc-a7bb-7c3ad05848ea');


--
-- Data for Name: prices; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.prices VALUES ('0x1588f0c462f93ded85b1a8c818a0b4f9cc7e335c2f18ba64d22ae8bcfe7b23a3', 'cluster', 'ETH-USD', 3253.84, '0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x70b4024aa7bc90d149f678ba397bd48732fa4acbe7c6b7905a587d6d798541d8623f8f89c2c49985883cf6158a1ca7245cd088fcad8f9935447aae65632921061c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x5d994a135ec7790571683446fba52bfc495abb630fa6b6895e3864cea07b832c15b6056a2326a1b26fd4107957dee654c612de1b019c03c0c21ff4637c7409cd1b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0xa3d2d97f9fc88d8c705ba28f439ccef2a838400f8a1401c7dac2af1d20f0938a6cb4a069097369c6d277fe1b9953e3bcb53e38dcfe3d440f3c30c69b2bdb512b1b"}]', '["0x2d7bd81cf82ea0b7e5deb0c602dcf0d99d6592c57f3f665a3e5bea56c18b6638"]', 3253.84, 3253.84, 4, '2026-12-31 11:04:20+00', '2026-12-31 11:04:24.897+00', '2026-12-31 11:04:24.946+00', '2026-12-31 11:04:29.449+00');
INSERT INTO public.prices VALUES ('0x9cbafe8e55c20ad52c3f3dee294dabd7d0e30861932634cecbd908cce4818b6e', 'cluster', 'ETH-USD', 3253.84, '0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x8becae00dfb226d6766b582e6939b5088f71c70cd8c413dc15dd06a34fe3eefe268081cba62c15343ca887735881ca78b8c8eee29a0da7040c80c3fac61d7ec31c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x6e4c2b197dee469a8ffb8218217954e6a9d6183a96de9fa7b11ca46723ec12f53ec6761fa7dd7ffb7440b1fd62394a669de3da8b1615239c85dbfea9f2b140471c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x23e88dc7050a6440a50284a31c2c48d175e647f72cc87579fdc8019ece5bc4d551b363013dba41019b76ddb66a9934926071ee9dfd952c8ad1bfec8864e627461b"}]', '["0x40dffe03822014429f27be8d1c4f6e9098e97d1b68dab4c3838fb11f931cd76b"]', 3253.84, 3253.84, 4, '2026-12-31 11:04:25+00', '2026-12-31 11:04:25.006+00', '2026-12-31 11:04:25.052+00', '2026-12-31 11:04:29.449+00');
INSERT INTO public.prices VALUES ('0xa37db91774049ce944a686aa8852dbca4abf5f701f25717ca884c685c04ac510', 'cluster', 'ETH-USD', 3253.84, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xe0e7e0d851bc75d8e061292499537e8198314c12c685f0fe472730f69161087b286227d250fbd86c5eb52b0320adf4866c86f00d23ec04e607b0349640ae2a7e1b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xde4d3296f742c70951da7a703edc6f15aedab5e29780bdccf437d66872bac2a51f7c6caa9f01b8280fcddb9a6aee7208ac5e05c91ab6c6e2260fc0614fb6aecf1c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x375a54b5bd2cddbc7a748906b369866efa4d4abcfb6adbbb3f244f57e43a8f9133af4faa150f988d839c655add419365739691f79163b45b51b35c40374175541c"}]', '["0xc859aa86d25d6785a3e6b30a3b9cf185a175971f1d8f39e1679b5c16e03bf5cb"]', 3253.84, 3253.84, 4, '2026-12-31 11:04:30+00', '2026-12-31 11:04:30.019+00', '2026-12-31 11:04:30.081+00', '2026-12-31 11:04:32.046+00');
INSERT INTO public.prices VALUES ('0x59c882e38812b18827d0d48c8ec66ffb79feef683a508b1638b026316deb9450', 'cluster', 'ETH-USD', 3253.84, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xf57a9ecbe7ec04e1e7b5fcd38a33f236e3a7b5b24a9d4cf3b7c98368633e00d174de2729f43218d894762e8f4512f28a93cc8c2c8a43cb02285033dd02bbba891b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xd06bfd1e3faa8bdf7ec1f8ad39962ba2949aba765267c46545c03f46ddb7c19b192c989fd5c065d33ad924290dc4fef9b25f511b0fb3ddaa409011244eba5cdb1b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x66ebf42158edcd67418f7385d9ba4ac8c49f7a9912130451c7e900a08387d34c48af46d02558362016e937fdb52c8abcf2af6e5de4969a9144a20c58bbb3658b1c"}]', '["0x617a642882b535cc40d5c17dfcfe18b9bd14b88e547924d9ba3c3a617e31c20a"]', 3253.84, 3253.84, 4, '2026-12-31 11:04:35+00', '2026-12-31 11:04:35.017+00', '2026-12-31 11:04:35.1+00', '2026-12-31 11:04:37.017+00');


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


