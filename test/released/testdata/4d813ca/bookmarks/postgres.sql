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

INSERT INTO public.price_store VALUES (true, 'bbd28485-2705-45d1-a29f-9d96d6518f9b');


--
-- Data for Name: prices; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.prices VALUES ('0x2bcf3e70ca0b38fb7bdebb04380cea05861ce0ef13738e6d99d297849913db17', 'cluster', 'ETH-USD', 3006.22, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xebdbe4af43d2d2e52a7960bb29ab324361956f6de5bb3e43973a2c23ec69b1617da161e66340eea05f7326fcf631c5349df9f4a565b5b09463413bd1f47ed7971c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xd1b343f98bff442148b307efd803deb0a92e536c68c038eedede3a30354bcc581f96b59e7f1ed68765a5520f320aac656baf924a23e4988f1c397726da68d14e1b"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x1b824c9fc99becfb77588280620ca872d649ec4a88dce3ae980779486ecfa00a2a86c755d4685a43b0dafa8b5e9495fd590c0084b9dcaecb4f7eb7ec7158a9731c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x5618cc9af03cc41a65549368029ed4e3080707f7bff8c6ed3366c4e00f550ced12d32f0b91f17fffcd20825fd36ab13ec02d83e19c50104aca646e552b6291e91c"}]', '["0xce5c13c3265eab0eca5c71fe7c510a5a8355b82404ac12630495999e0b11ffb9"]', 3006.21, 3006.24, 4, '2025-02-01 11:59:30+00', '2025-02-01 11:59:30+00', '2025-02-01 11:59:30+00', '2027-01-09 15:09:46.152+00');
INSERT INTO public.prices VALUES ('0x5496e7ba4a8ea5449d3b87087e947f81238ce808ed020bc9d8ef3df40ec3f176', 'cluster', 'ETH-USD', 3005.22, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x2cd6e6357ffe8db8acc9fdd3ce3e973a9202aeb6e3b1dd4df0733b7ac2771f1235543fc2032c7dae398546b34bcec9275ef847c0659c6488775848c499934d271b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x4574ae1c5107d5cdf89d9f5f9e70f67140d7bb28609a0767a7ec3d0b7d3d96fd35d1f8cfb91bbf80b0ff1aa9a5f4ca412c1b780cb4df69aa4f10e037b84cdd0a1c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x2fdbc9115a3da04dae68290c6d9f2799f94e1cefb4fe23b2aebcc34598619d2333476ed2a467bc30702e0b03a359e7c8959038eb17a80589e50c2cff951a96871c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0xc0b840a960a1fd4fcc413a80a0480067e0b64261acd6655b7a800cdf692af7c0725fd0070859cd264459d4003dd786e432d944cd0c30cc52b5fc0034b912cd5a1b"}]', '["0xeac07571ff385fb6397135ce23734db29e07e08923d2348e886156aa19f641dc"]', 3005.21, 3005.24, 4, '2025-02-01 11:59:35+00', '2025-02-01 11:59:35+00', '2025-02-01 11:59:35+00', '2027-01-09 15:09:46.152+00');
INSERT INTO public.prices VALUES ('0x5edad017d46676ea673df66a1d7a57df4630f18da6b7a0f5da5189450be22e12', 'cluster', 'ETH-USD', 3004.22, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x6f9f7ec1faec442f78d59b5c815f2a21465c8bd097999aa01e9754970d0f950e6c4ce0d2811e320c095b7a5110fb7cb161b8a032a019a177bcf6fd94e2efe91f1c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x5e6faec370d1390c0e725bdf3d241876944045bcb11e6bde0f2e85ae5d199cb5611c0d83c33da755db3a4b7b1823a5230dd563985a4ec0e18e284bff819d8ff71c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x82daaf15fb7b0d3ea9b5b91ba6f6dc13adbd8a9e7b8a48a26a18037f572b8f2b7f5751b51961941be595c236d289d62519433ccb199ab76e821d10f1676ca7c61c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x2498f5f6b439950a2c6a2f5fab3d9222be400623dff4dddfe245d48fd5f1772b374cebda02e0b688457c7b6831747af6b3f3986b888abde1cccccc8b8f3d08a81b"}]', '["0xd8b48a88412d8235239a91ea88c135b6d92c8365701a2b9ce6b723b6d6d9e5d9"]', 3004.21, 3004.24, 4, '2025-02-01 11:59:40+00', '2025-02-01 11:59:40+00', '2025-02-01 11:59:40+00', '2027-01-09 15:09:46.152+00');
INSERT INTO public.prices VALUES ('0xbcf79be69c0aed017268d58d2158a88b1d59e4f2a4acc5d9f02ebc2608fe5397', 'cluster', 'ETH-USD', 3001.22, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xa654983dc02ce536bfba109b7f357f48baf95b5866440396849456bf6c751eb02c6b80b71f678bfdcc65ec7436c0edcc1377e9eebc6db58e05b5e905423dbb8d1c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x8b12b098e681e6018bb4f409c0df916e1e96638edd1ced7dc88b72e5934221591584b73253661955795ad61564a2139eb1504237fa1313217df9110901c8eb711c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x2f3fafcba0dd34aa6dce9d7810a5507a7fcdc064e2a4c21a4628b4ed6f96f4562512f0344ba46f8525f53ff4ba0e49681c8c6af42d02691655e6e3ec0ed4062c1c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0xdb53e649d22aac5371b7ceae613b8bd24945b7abd7b568168288fadfca95bf1f5d862e99e11d33978aeb1fb67dac9251e7450b07c9813d8dd56308a42033dad31b"}]', '["0xdc1b17bb9967284e44a4e45981e544733b59ccc5626bf03081d3603085071fab"]', 3001.21, 3001.24, 4, '2025-02-01 11:59:55+00', '2025-02-01 11:59:55+00', '2025-02-01 11:59:55+00', '2027-01-09 15:09:46.152+00');
INSERT INTO public.prices VALUES ('0xe326c54f3455893a63b61f87ba5d1dd70061dd7a5b10e5094c56235bc9e95ef9', 'cluster', 'ETH-USD', 3002.22, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xfcb78e543fa21b5534d1cfbd8a1ac3a4c76c005bfe55b351ce8372e8b6fdac10051f70e589d25cecd6a73dbe49723dabc0a960371ac49c12fbe94ba6aba6283c1c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xd29ca18e897a362cb0af90904038558816cbd7d261c00793e390f029c412ab3e57ed28b4519e3b5ba0cc84f491bb0a94084352845438e822c4765a1cda1fbd6d1c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x0856c920e3d5c561ae1510ee51ab2892e2a247a2d3b746ae4169a4c24752ba3c404806c167b3465471c433eb2b6e22a368f44adeda7bd0eca8ed489a5bfcc0e31c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x1545b2cf8b04c8a9fe41dbbae5e249af5b492b622f1d30de15265e7d29d78d1204426f7060cf9cb7c336058f5b0278974c0655b77bf259b9def411ee3ee156681c"}]', '["0x1f564da704f40a5bf5617872a2220ec693c151546efeef4865cdf653fa8cea0d"]', 3002.21, 3002.24, 4, '2025-02-01 11:59:50+00', '2025-02-01 11:59:50+00', '2025-02-01 11:59:50+00', '2027-01-09 15:09:46.152+00');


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


