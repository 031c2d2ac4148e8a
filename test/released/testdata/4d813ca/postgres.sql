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

INSERT INTO public.price_store VALUES (true, 'c4b152bf-0093-4b96-9e61-7704eda9aa79');


--
-- Data for Name: prices; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.prices VALUES ('0x40df1e82b1a12c4b3cd2e0b43a0a26c4493be437438ced0b7f232d0eb50a4658', 'cluster', 'ETH-USD', 3274.9, '0xB1f061E9F239251CF65E20413d78620d66dB53c5', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x15440165d00d73b734169b78d79ad8898a5f1adb1de20c99448f2b421ce477542b41917532fc89a8cbe5923fe2d786899e0a88704f111eaa9485afff72516d3a1b"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0xf6e56c5fe10dce178ce583894f7b171069ca2d59def69edd2755943b31ae3970758b8b578adaee2ef11540f2d839c10cf516ed1dbd0a6645ffbf7bb48e2dfd911b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x57b0a5709293a58b7d295573d4d2a04994203e55d1fefa94abb35f3c28b379d662671c2219740965373cc938223a01cea1240cb78555ef1fff730ce9ed6cdb5f1c"}]', '["0xad66cf184f160b74ea99464c440fefa6225f5e2bbf7896bbb5a5837e95288d9d"]', 3274.9, 3274.9, 4, '2027-01-09 15:07:40+00', '2027-01-09 15:07:40.077+00', '2027-01-09 15:07:40.18+00', '2027-01-09 15:07:41.916+00');
INSERT INTO public.prices VALUES ('0xa8bab20813d8f5faacb1046d6c5f42de92b9df04d7d1ba4e4ffe27f82310b9b5', 'cluster', 'ETH-USD', 3274.9, '0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xb22edba0be6072e9862e2bd4872b9c4d24b9138b01145258804e5ee15df5a8814362e74a2fd1dc5b3f39174450f229c70326a86b5ed745b1d3e0081191de53f01c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xc194900eebacc1f2be9478306858dd3df8ff4b70be10eb4f0acaada34c01df33491b211f2c6d0a64db37442ae2aed6fd790c2bfac7f126fd252c4803a250ce2c1b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0xb208cd111d9c065611e68887194a383e37ff1ede340ee46d98c06cf3614c7ffb7fc50fc4312297094a271f56c3929b43ac652387efa1f94f96b6e44f701d1cb61c"}]', '["0x81400fb5d61f873c9c1875543a80ec1bd9a295e2592ee97d66f27cf2b996c8b4"]', 3274.9, 3274.9, 4, '2027-01-09 15:07:35+00', '2027-01-09 15:07:39.379+00', '2027-01-09 15:07:39.58+00', '2027-01-09 15:07:41.916+00');
INSERT INTO public.prices VALUES ('0xbf6637d07f67d314d17d95f31a6dcfb9c4ad96de48f8908486409fe218eb700d', 'cluster', 'ETH-USD', 3274.9, '0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x5b1313ea6cf632d935492544a43506e611de0b8614328ca78745628c24ae9aac332a1b9f248e05e9ed836d3d1a295a0b958a96339a4e99eaccd32640fc6b0caa1b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x9f9a0300d7134d036776868b153b792be3dbb5d3b456eeb00d8111ac6e3c0fcd193b196f41efe706ef91a2388af78ef393096f91bafa4af8f32054b5ed646e4a1b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0xd81fff337dbfd43d13af2d013619b4991e85087e47dcf970b4f0744bfa6a762b166c5e18bf5ba58297fbf993798f95f2e96c98911938b3a1663ffb531d9f5d551b"}]', '["0x2f92eef5d5b126af7461df63b6f9cb2180171f671b5fb616b8f89531ef273c7f"]', 3274.9, 3274.9, 4, '2027-01-09 15:07:45+00', '2027-01-09 15:07:45.02+00', '2027-01-09 15:07:45.069+00', '2027-01-09 15:07:46.212+00');
INSERT INTO public.prices VALUES ('0x239623cb96b9d70c680dbbb5f61a9d72fe01af0d05c153654b153c3e19ed896f', 'cluster', 'ETH-USD', 3274.9, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x0d9fb0ee8e22340647dee93421850d80521fc08cf87bfaaa198bffb39f82c0ec5f07e5279e555ba055659cbe87916f0f6520d06f7faeda377c5c3867b042b7f81c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x714dd1b96731a5c2919b1d3cf4992b41a68b5dfbe9336f8bb9359a0cdf8a92766dce68cb45b48ee3459be37cf4894a789acdbc67da902d9b63a37704994906171c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0xc2cdd98aec2d08991552e0c965718fd925178c1a4cbf50f3ac70c03031624ad758004b9b2b9544ca6c795dd2aebc8f8823641793c672a3a0cfaf58cce439ab341c"}]', '["0x93f9e446e47ebdae094e3332d270ea23746355a6bb3a40fcca27c30c8ae785e0"]', 3274.9, 3274.9, 4, '2027-01-09 15:07:50+00', '2027-01-09 15:07:50.011+00', '2027-01-09 15:07:50.109+00', '2027-01-09 15:07:51.222+00');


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


