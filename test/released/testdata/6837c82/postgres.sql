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
)
WITH (autovacuum_vacuum_insert_scale_factor='0', autovacuum_vacuum_insert_threshold='20000');


--
-- Data for Name: price_store; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.price_store VALUES (true, '4d5aafee-1466-43bf-89d5-06a1f2a6d514');


--
-- Data for Name: prices; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.prices VALUES ('0x70ffe0753d979459801db0c17960e1859626d670c14818a41f48489885e32c47', 'cluster', 'ETH-USD', 3280.25, '0xB1f061E9F239251CF65E20413d78620d66dB53c5', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x32c786578412cc2a977cf55be2fe39d54d8097f5f65595fcd9002277fc1938301767369ca8c2d3bd105f27e2175e6a0d32036497959e398daf01ddb4bbeffd4b1b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x24f6b769eba5cf4bf378770917185d8f824a8c45af99c9d49fac932a062dc5955bfa6a81db5b5ee3b12480bdc8bf710046236b06d57043c647f8dc64357195f01c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x63295740b4fc04224dc62a3d0ac6ce2b427d476a6e0133ef19ba324c8fb50f9d0625755447ee4a1c3c86ccf64f853ab32cc3c21bf0526970ade9e50448921c341c"}]', '["0x15489a45cc4c02f4e07ec273c9068838e3779161f6423267169760b7e8a5ba69"]', 3280.25, 3280.25, 3, '2027-01-01 22:25:25+00', '2027-01-01 22:25:25.024+00', '2027-01-01 22:25:27.039+00', '2027-01-01 22:25:29.026+00');
INSERT INTO public.prices VALUES ('0xb33c2ad509f7e915c374052e754a76d9f2fa1b62493075c2db5fde353fdea872', 'cluster', 'ETH-USD', 3280.25, '0xB1f061E9F239251CF65E20413d78620d66dB53c5', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0xf97bbf8e6c1455deb3e12879aa428e53e595752c4ee789062061c327481bc6ca4fd5a48fe9639d6b4e7b47bfe6eeb69abee6d31fcb387b6af3e09cfcf24f259f1b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x6593f38c21173e7d93ac36972c56e37ea1e2cbe47c99d4ec68940f8bc476cd073576ec744523b83eba1aa3d47d10ca47e5000be0c6a45b5d29590795d5c7af3c1b"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x65c12806dfca567e4bca9baf7c6b2933d292af5b4e8dca8038a797830044a0e853da5fb9f0f7242719613201a999e40a5282baed45f812f22a345112b9d22bd71b"}]', '["0x14de80d6d550351bf132d4701b13b3ef3856dc540b3e47fffc5098d24b424f05"]', 3280.25, 3280.25, 3, '2027-01-01 22:25:20+00', '2027-01-01 22:25:24.326+00', '2027-01-01 22:25:27.038+00', '2027-01-01 22:25:29.026+00');
INSERT INTO public.prices VALUES ('0x08d225b3d188cc4494f1f1e9a20b35c63d4370a740dc3513315a4962eafbc543', 'cluster', 'ETH-USD', 3280.25, '0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x154fd9b2357b0363b7589ee9af1cfd7081fda25e7f6195b56d87950a21d1a8d95e7942a651ce0e8b722a0e821d96a91f303efaddfb2dde193d0880c3ef9be1ef1c"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0xb7d443a44bd98c92f2a107604a04f034d2ad49342d673e1c715b3e1d51b8c96d0983c177f01c3fb3535f2b0880d98a9a9a14689071540f280ade474f5a7c5bd31c"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0xfe636c483bbc60f89567dbc0d9948b46fd0c0141c8c826558ec262748be86aea6dae329c5b8cb7eb37d4f03e7679d3222b2e86272771dc70d65464700ec2e7cc1c"}]', '["0x4014adda4a32a449055ef2a0cd48292165fea4a349eb869623126599826f4eb1"]', 3280.25, 3280.25, 4, '2027-01-01 22:25:30+00', '2027-01-01 22:25:30.01+00', '2027-01-01 22:25:30.073+00', '2027-01-01 22:25:32.02+00');
INSERT INTO public.prices VALUES ('0xbc79618e26e77be8f43d75343b602fb699ba63f771ecdebca229fcc36e9c4f6e', 'cluster', 'ETH-USD', 3280.25, '0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE', '[{"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE", "signature": "0x8b03651fc9b1975cffa41e06be61d6f59e5d7fa2347ebf8291a7ef39ad73f17a2010fb725fc8359a0ca297154b1a18f57fc09de2427cf1829d7678645d24e2c91b"}, {"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007", "signature": "0x74eb2f4da84a745054d3f04d8a081788fe46c8939583f7810b0cfa7ad45171f06f91b7ecbdf6b8fb385b796611452929aa5398a03f84491b39007d61b18a79001b"}, {"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5", "signature": "0x0d5145bb7373c0be5120ff32df69838116f51b4dc69250ba1d3fcb5842a19e2d608226e98f0c7dfb2daab965c254a48a96cf63502cfdd7e944b2358c0c5cad531b"}]', '["0x817080f5493644891ad3dab3e9c619d7384fdfe96dd2416b1f1bbde6e4c027ec"]', 3280.25, 3280.25, 4, '2027-01-01 22:25:35+00', '2027-01-01 22:25:35.007+00', '2027-01-01 22:25:35.048+00', '2027-01-01 22:25:37.003+00');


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


