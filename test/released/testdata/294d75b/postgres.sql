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

INSERT INTO public.price_store VALUES (true, '661123ee-e57e-4297-b088-b97906ee3036');


--
-- Data for Name: prices; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.prices VALUES ('0xc27304d0a0299326310e9dc3b0a3b63f0fcae8bd77c8bfdec43526ef8a510154', 'cluster', 'ETH-USD', 3264.99, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xa8793ac27d9c536bf7386b3f915a69a0b3e22609eb7c43034be3bcdcbfdd0b080c2472285cc3f186f5b948251e6c6f3a7ef10e21bf4aa828166af7a6a7ac180d1c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0xd8707de0a924c974310fcafb6e94ac5dc678e99f8015b5b8b9bc2c8aa7bdc84d4c21f270781db5e234b9c9608242896c7245a813a3e739a6c0baec2af426003a1c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x6ec3e628c3daa2195015d50cde3909bccdfbbf6976988a2d6a6824738af89cf74608b75dabc79d34e27e4fd788d449d7b543cb09e282ce8b8b7c6b7101ca00f11b"}]', '["0x94a349c93c9233a057714a56e5e198ec18eda31978f5d68fbcb48832f08c4ad7"]', 3264.99, 3264.99, 4, '2026-12-29 04:22:50+00', '2026-12-29 04:22:50.011+00', '2026-12-29 04:22:50.037+00', '2026-12-29 04:22:52.289+00');
INSERT INTO public.prices VALUES ('0xfd51b5007c245fdb6b61c04bd5a5b605e6d0afcf8b004b84f4486f8ccb1554a7', 'cluster', 'ETH-USD', 3264.99, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x1909a72c96cc4d8dcead4de4632f62ada25b9210a7241149517d16a75f69a65377e97d85ebe2bf18a85b642737fc37fdf339f26d0b00e0a33f1926d292c484191c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x23d84298cab885991214c5601333746073303aac18de805c773ce120c8bd78fd308cd2f62136781cdd13a0e66ddac2326e9fd9c52f5dcd1a29203379dbc5946c1b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0xa05206ca0b0176ae97921c4455e959558d397035bab67016e403c6ef1b3be8ce621fa8265577381f6dccd2f16663978481cd84253a50c2e694296e47c85262921b"}]', '["0x94b0f04c8a6b6b589438a4bb79262f6f4b98f0832626c3131ff12fdc322a2968"]', 3264.99, 3264.99, 4, '2026-12-29 04:22:45+00', '2026-12-29 04:22:47.287+00', '2026-12-29 04:22:47.446+00', '2026-12-29 04:22:52.289+00');
INSERT INTO public.prices VALUES ('0xfb140c112aced061ae477859b9a1b86c831b295929f908e4afc16c1233c4b165', 'cluster', 'ETH-USD', 3264.99, '0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xe9d35afe94e16bab9bdb099d050837b97f0421aaed679cec746611fb815e1fb75f2167c55f578ab9a84eda438fb98c32cb8dc8d375c1826d620cbf9325e5a3111b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x20bdabd634cfbbf62bc88f4acb090c7de0ecbfd044d08f2e586ef573e976509d5ed09bce4d71253065034fcd4110176a56ebc47c2e4e6183e8018731a21c936b1c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x97dcd95d9e8f2d3afdd56b183721252dc7305a3f1e735cabdb56832858e0cab27f02b65e9fe07834dc29b4aba129f87a303a517ef194471e1a09312020cbfee51c"}]', '["0x3d8cd08c7edd5fa6a7c7d13fd7bbbc71d06254f0250ef0c55450f0813c83074b"]', 3264.99, 3264.99, 4, '2026-12-29 04:22:55+00', '2026-12-29 04:22:55.007+00', '2026-12-29 04:22:55.025+00', '2026-12-29 04:22:57.021+00');
INSERT INTO public.prices VALUES ('0xbeaede1f278871df06b53fa230554586b905633b01bcd451eb4d88a7fafc3a34', 'cluster', 'ETH-USD', 3274.61, '0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D', '[{"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xfe143579856d6ba040867832241b80c717e832456aad9d071511248d861895704ded18f3cc8125f0c411cc20b96b4c6c270c159799323e6c21be4fae42ba61e11b"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x5e161b21d077c6e9924fba96e15e9cdbb43d37967a28059ea04ed5b2ed3e772b1586be819abb53531a8921468ad86050d82883b7467b28f5ee29a98f560157c81b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0xb65d984e64a86cdc42900a6bed18fa1b3da333fe50778a6074282f1064408710317ca61b7607c02b063ee059cce1f1022e1abd1d4fabaa9007430c909021b0b21b"}]', '["0x5e7f92426c519ca45d5a3e0ac01c4e0d8a203fcb4049dff113d92c2a9bb526e2"]', 3274.61, 3274.61, 4, '2026-12-29 04:23:00+00', '2026-12-29 04:23:00.006+00', '2026-12-29 04:23:00.027+00', '2026-12-29 04:23:02.005+00');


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


