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

INSERT INTO public.price_store VALUES (true, '588d2cde-cbde-4b0f-ad08-07cd39ebe251');


--
-- Data for Name: prices; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.prices VALUES ('0xa69c7e89edfa232ea17444de6d5de189be0953851a9b6ab377fe8bec4621593d', 'cluster', 'ETH-USD', 3341.3, '0xB1f061E9F239251CF65E20413d78620d66dB53c5', '[{"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xf0e1b231917c848e73a053b84a60d2e84e0d92ae6701254f23d890e9cf494d9166d7f5b53b9ab1c5871f0aaa2b4650c5c66dc713a61bbc3b4afdc815590678e51b"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x082b6da030107fded652f4d48af3c1ec170561b4ae9e8e40402a8ad25ac489af49f9e2e0869c72a9e553f0a0986f692af63f79bcf0f6c28488cff35e5bb0dca01c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x2691a90bb689a314c162a86b91752fd160ba9d43fafc21dc746a570b2dcb84bb0847c0880b265973251c7e69d6ef5ba88014a83c17d1682bb5f03ff336c275c21b"}]', '["0x6a3a0f1af0237c552f40dfe976f1670781efc05c47b719f12a34e0b7457aa81c"]', 3341.3, 3341.3, 4, '2027-01-08 00:36:15+00', '2027-01-08 00:36:15.042+00', '2027-01-08 00:36:15.148+00', '2027-01-08 00:36:17.185+00');
INSERT INTO public.prices VALUES ('0x125a326b93a6ff93edf8387cd08f957aa94c87780b8f19df69fd77bb501eda67', 'cluster', 'ETH-USD', 3341.3, '0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007', '[{"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x3690c2b2be6dda7794395f31f1e02141655395cfaa3eb88ae1b38d2f3246ada80fa06eb468ac31ff886794e2f92bfcf55a450bc5e03a43508e8ec13b949416081c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0xdd0cdcd3b028c060a6d04b600f8d994cd60e6b7a81624bb61165ea6a1ceb2a8674c98c348ff092887526222f027a26de5c62bc543805a0b3ea3245fb52dcc81a1b"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0xe50ed482e9303091f5ea5545d4ef1234bbe30446e5377ed9add6ef52505fece85e96c79fbea9b45ac898b34fb567e649096480ab5d6c8672b98dbf5fcac4bb351b"}]', '["0x4fd717611c25314865b7fcae6da426047eadf87731b3ea2eae039ead9a8c57c8"]', 3341.3, 3341.3, 4, '2027-01-08 00:36:20+00', '2027-01-08 00:36:20.009+00', '2027-01-08 00:36:20.052+00', '2027-01-08 00:36:21.175+00');
INSERT INTO public.prices VALUES ('0x817cbeb328ce1646ceb996c079123eb06bd16b65f98bc304f31ec940dc674564', 'cluster', 'ETH-USD', 3341.3, '0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x442bc5da681fb94e1a94796001792adff729e0d68bca0092a8c90af4f2bcfad2118a0b1ec2e547ca36049e029f6f12508b78a275fb8d76c50553a022a5b0cf001b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xb0b0c174bcb46399debfe5c67f9e8cfda26a547bfafcec2c2d0518d5255ddbe836a38ee0a4c391d6d41f3c9c448be095ac7d3765d86f8bb871d9fbbeff0f43ac1c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x082d1cc653e9bffbf0a55d51efadfc8cf789264affee36bff36cf10c4fc8bbe41f28b41ab2912e11c589de166c83a6154423ba0ef6bd663d9cd187ec1db534251b"}]', '["0xecfb8a84cfb5733a01b582a55765897dfe1a5a2675e11d536820ef3cf7cf0978"]', 3341.3, 3341.3, 4, '2027-01-08 00:36:25+00', '2027-01-08 00:36:25.016+00', '2027-01-08 00:36:25.066+00', '2027-01-08 00:36:26.195+00');
INSERT INTO public.prices VALUES ('0x7bdb20af8c897ee023e3d99e75ec56e3a4f2891687a41f01a7bdb4f842395306', 'cluster', 'ETH-USD', 3341.3, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xc1bcddc5bb9f9a2ba82335ac9b4143c6a29120a551a530f16ee982baa77cbf3b740db66401ee8fb46cb3ff36b071a3de4464d2e6064f0820be6ba43ba01cce531b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x0d3c1395c45ff071001e8b991f70922ea328cb6bf5774ce727c468675387451d65a15997f6171e3eb9192c3512e789c0c2e652ece06a8f48cc5cf671e8b790f01c"}, {"signer": "0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D", "signature": "0x568e7dfaa847d94cee4d2fe83d18314474356f76417590c309ee91253758756744fc18ec1d11bd74f11463ec433839f72121046dee5c7ed55866a934b431c5d51c"}]', '["0x00e4b9e8abcdbe59ef2f0465d022eec4c1c8b70668d2542e232975c448d23d17"]', 3341.3, 3341.3, 4, '2027-01-08 00:36:30+00', '2027-01-08 00:36:30.031+00', '2027-01-08 00:36:30.109+00', '2027-01-08 00:36:31.18+00');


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


