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
WITH (autovacuum_vacuum_insert_scale_factor='0', autovacuum_vacuum_insert_threshold='20000');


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
-- Data for Name: price_store; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.price_store VALUES (true, '125b28d4-65c6-4ac7-a0d7-4f7302d67361');


--
-- Data for Name: prices; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.prices VALUES ('0x65a2aba3a1391adb718a5f9d19908edd35119e09216ffc625ff8964b2b1d9c3f', 'cluster', 'ETH-USD', 3240.02, '0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xc65d1907c22ca78890c5bce2084c1ee25ec9dc24620e32b8d32a41c4e61a860f055efcdb25ccc8ffeb58198cea6a10d49323ac88e2116cb75cc72c93e0d581731c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xa5ba7f2df5ed5b84d9e4cb45d4a5b4f7d42c4ca80ff590b7c77371037589567c77a556ce8f81886122cde37c79f5a0e1449083fb5284be70a2cb0764be30b4cd1b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0xf5371776d8143cc443c335d972517513a5c0f3d1eca43cd5556dd482aa5955fe6451e9062de6d4ec0edc8b68c2e3014ff7b271d2019e06d6fda36758d4d12a591b"}]', '["0xb2717671c282baf81e9357e1d4603a259e749fe5cf53d0e537a40b7a47a2aa41"]', 3240.02, 3240.02, 4, '2027-01-04 14:43:40+00', '2027-01-04 14:43:42.266+00', '2027-01-04 14:43:42.286+00', '2027-01-04 14:43:47.203+00');
INSERT INTO public.prices VALUES ('0x6758f8d54201c32c2a37d6e4efdb23c6be409fb73b8a90416ef82ace025eb8e5', 'cluster', 'ETH-USD', 3240.02, '0xB1f061E9F239251CF65E20413d78620d66dB53c5', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xc497c8e68baee2cf4c8a84f882dd1454dc8add3886b02c51c2bd49de1c2578cf475ddd28fd831afb7134ad032c0f2d3b95ea291165e693bfab6fad328aa338531b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xed1d55571c5ec84f979ca592fba144080ccf1b747c96099a70d65ced4368be067c0f99b9616c8857a36da27b42f33632ee89d6c5e7e59734025bdc976b9c5e861b"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x83883448cc9895afa84a3cb55b125e84489351f274a47a8d6c6727f0463738675f6fd03e12abf8699572da7bfe52ca5b9b94bff9b6de05874d157d24963b2e871c"}]', '["0xce2e21d970807135e8a90b483f2a6e922aaa4d5fe3950e4e9b778587b25c61d5"]', 3240.02, 3240.02, 4, '2027-01-04 14:43:45+00', '2027-01-04 14:43:45.008+00', '2027-01-04 14:43:45.015+00', '2027-01-04 14:43:47.203+00');
INSERT INTO public.prices VALUES ('0xf887d970764fb441eadaea97fe417d36d6d04d49f57b1b04dce43550c24896a4', 'cluster', 'ETH-USD', 3240.02, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x96a44f915c35df0b234d21eeebb42c0593adf4718027ba5e850a8edb72ae84c56ab8026171c3c7219ec52b08640cf699a8b31e30c6c7b2b4b3dad373b580e6971b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x47fa5769f7ad82fc372f89a91bfe23f1d586bda0869191d4e783de7d0228fe0f77b4c19e1fcde77e751dca1821c77440398ad919443f1c8e5a9f9f847682b68e1c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0xe0fd15d800422a4411c2589d41a9106585dfc9d558da29eaf561c71ff1aaec621202228681fb36123b5487b64a1f565b2bcf39f5b3e825a282c611ce836d3a721c"}]', '["0x5247cc605cfff624f4e8ca924c6405252016f610c25e64e06a9076cf691dfe83"]', 3240.02, 3240.02, 4, '2027-01-04 14:43:50+00', '2027-01-04 14:43:50.001+00', '2027-01-04 14:43:50.005+00', '2027-01-04 14:43:51.157+00');
INSERT INTO public.prices VALUES ('0xcc781c464378d87c5b5de3c9f3a258a27415d27f56a4412c307de89832c2262e', 'cluster', 'ETH-USD', 3240.02, '0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007', '[{"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xbdd4437dc3387a45fc2ca2d260aeabeb53a517b40a1ae2d00eecce788ef978c35a69408de54a36c697c013285332076a277bdf90c77c2c1aa3ba1eaf369c254e1c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x9a10be57d28f699868f651c30a2482bfcd70ec8db298007b56c46cf9a9b837df3022b8e5476c045fec67f2da0dcca7ada788120fc3775ceda281196b1d7ea09e1b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x601688523fd87960e6d889023515d4a38505a467a9f6e05c3f1ca8c0de6042262adfbdc36c2c1c938058c75e43c5f5a1b38edffed4061a35e2d65f5c76799fc61c"}]', '["0x51701da47642392fefc66221c88b1b9c7b0610ed43f94055324b943fa7bcd527"]', 3240.02, 3240.02, 4, '2027-01-04 14:43:55+00', '2027-01-04 14:43:55.002+00', '2027-01-04 14:43:55.005+00', '2027-01-04 14:43:56.155+00');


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
-- Name: prices_candles; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX prices_candles ON public.prices USING btree (network, pair, round_time) INCLUDE (price, lowest, highest);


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


