var z;{let e=z||={};e[e.Canceled=1]=`Canceled`,e[e.Unknown=2]=`Unknown`,e[e.InvalidArgument=3]=`InvalidArgument`,e[e.DeadlineExceeded=4]=`DeadlineExceeded`,e[e.NotFound=5]=`NotFound`,e[e.AlreadyExists=6]=`AlreadyExists`,e[e.PermissionDenied=7]=`PermissionDenied`,e[e.ResourceExhausted=8]=`ResourceExhausted`,e[e.FailedPrecondition=9]=`FailedPrecondition`,e[e.Aborted=10]=`Aborted`,e[e.OutOfRange=11]=`OutOfRange`,e[e.Unimplemented=12]=`Unimplemented`,e[e.Internal=13]=`Internal`,e[e.Unavailable=14]=`Unavailable`,e[e.DataLoss=15]=`DataLoss`,e[e.Unauthenticated=16]=`Unauthenticated`}function to(e,t){return typeof e==`object`&&e&&`$typeName`in e&&typeof e.$typeName==`string`?t===void 0||t.typeName===e.$typeName:!1}var V;{let e=V||={};e[e.DOUBLE=1]=`DOUBLE`,e[e.FLOAT=2]=`FLOAT`,e[e.INT64=3]=`INT64`,e[e.UINT64=4]=`UINT64`,e[e.INT32=5]=`INT32`,e[e.FIXED64=6]=`FIXED64`,e[e.FIXED32=7]=`FIXED32`,e[e.BOOL=8]=`BOOL`,e[e.STRING=9]=`STRING`,e[e.BYTES=12]=`BYTES`,e[e.UINT32=13]=`UINT32`,e[e.SFIXED32=15]=`SFIXED32`,e[e.SFIXED64=16]=`SFIXED64`,e[e.SINT32=17]=`SINT32`,e[e.SINT64=18]=`SINT64`}function tc(){let e=this.buf,t=this.pos,n=0,r=0;for(let i=0;i<28;i+=7){let a=e[t++];if(n|=(a&127)<<i,!(a&128)){this.pos=t,this.assertBounds(),this.varint64Lo=n,this.varint64Hi=r;return}}let i=e[t++];if(n|=(i&15)<<28,r=(i&112)>>4,!(i&128))this.pos=t,this.assertBounds(),this.varint64Lo=n,this.varint64Hi=r;else{for(let i=3;i<=31;i+=7){let a=e[t++];if(r|=(a&127)<<i,!(a&128)){this.pos=t,this.assertBounds(),this.varint64Lo=n,this.varint64Hi=r;return}}throw Error(`invalid varint`)}}var i=4294967296;function a(e){let t=e[0]===`-`;t&&(e=e.slice(1));let n=0,r=0;function a(t,a){let o=Number(e.slice(t,a));r*=1e6,(n=n*1e6+o)>=i&&(r+=n/i|0,n%=i)}return a(-24,-18),a(-18,-12),a(-12,-6),a(-6),t?c(n,r):s(n,r)}function o(e,t){if({lo:e,hi:t}=function(e,t){return{lo:e>>>0,hi:t>>>0}}(e,t),t<=2097151)return String(i*t+e);let n=e&0xffffff,r=(e>>>24|t<<8)&0xffffff,a=t>>16&65535,o=n+r*6777216+a*6710656,s=r+a*8147497,c=a*2;return o>=1e7&&(s+=Math.floor(o/1e7),o%=1e7),s>=1e7&&(c+=Math.floor(s/1e7),s%=1e7),c.toString()+l(s)+l(o)}function s(e,t){return{lo:e|0,hi:t|0}}function c(e,t){return t=~t,e?e=~e+1:t+=1,s(e,t)}var l=e=>{let t=String(e);return`0000000`.slice(t.length)+t};function u(){let e=this.buf[this.pos++];if(!(e&128))return this.assertBounds(),e;let t=e&127;if(e=this.buf[this.pos++],t|=(e&127)<<7,!(e&128)||(e=this.buf[this.pos++],t|=(e&127)<<14,!(e&128))||(e=this.buf[this.pos++],t|=(e&127)<<21,!(e&128)))return this.assertBounds(),t;e=this.buf[this.pos++],t|=(e&15)<<28;for(let t=5;e&128&&t<10;t++)e=this.buf[this.pos++];if(e&128)throw Error(`invalid varint`);return this.assertBounds(),t>>>0}var d=function(){let e=new DataView(new ArrayBuffer(8));if(typeof BigInt==`function`&&typeof e.getBigInt64==`function`&&typeof e.getBigUint64==`function`&&typeof e.setBigInt64==`function`&&typeof e.setBigUint64==`function`&&(globalThis.Deno||globalThis.Bun||typeof process!=`object`||{}.BUF_BIGINT_DISABLE!==`1`)){let t=BigInt(`-9223372036854775808`),n=BigInt(`9223372036854775807`),r=BigInt(`0`),i=BigInt(`18446744073709551615`);return{zero:BigInt(0),supported:!0,parse(e){let r=typeof e==`bigint`?e:BigInt(e);if(r>n||r<t)throw Error(`invalid int64: ${e}`);return r},uParse(e){let t=typeof e==`bigint`?e:BigInt(e);if(t>i||t<r)throw Error(`invalid uint64: ${e}`);return t},enc(t){return e.setBigInt64(0,this.parse(t),!0),{lo:e.getInt32(0,!0),hi:e.getInt32(4,!0)}},uEnc(t){return e.setBigInt64(0,this.uParse(t),!0),{lo:e.getInt32(0,!0),hi:e.getInt32(4,!0)}},dec(t,n){return e.setInt32(0,t,!0),e.setInt32(4,n,!0),e.getBigInt64(0,!0)},uDec(t,n){return e.setInt32(0,t,!0),e.setInt32(4,n,!0),e.getBigUint64(0,!0)}}}return{zero:`0`,supported:!1,parse(e){return typeof e!=`string`&&(e=e.toString()),f(e),e},uParse(e){return typeof e!=`string`&&(e=e.toString()),ee(e),e},enc(e){return typeof e!=`string`&&(e=e.toString()),f(e),a(e)},uEnc(e){return typeof e!=`string`&&(e=e.toString()),ee(e),a(e)},dec(e,t){return function(e,t){let n=s(e,t),r=n.hi&0x80000000;r&&(n=c(n.lo,n.hi));let i=o(n.lo,n.hi);return r?`-`+i:i}(e,t)},uDec(e,t){return o(e,t)}}}();function f(e){if(!/^-?[0-9]+$/.test(e))throw Error(`invalid int64: `+e)}function ee(e){if(!/^[0-9]+$/.test(e))throw Error(`invalid uint64: `+e)}function p(e,t){switch(e){case V.STRING:return``;case V.BOOL:return!1;case V.DOUBLE:case V.FLOAT:return 0;case V.INT64:case V.UINT64:case V.SFIXED64:case V.FIXED64:case V.SINT64:return t?`0`:d.zero;case V.BYTES:return new Uint8Array;default:return 0}}function te(e,t){switch(e){case V.BOOL:return t===!1;case V.STRING:return t===``;case V.BYTES:return t instanceof Uint8Array&&!t.byteLength;case V.DOUBLE:case V.FLOAT:return Object.is(t,0);default:return t==0}}var m=2,h=Symbol.for(`reflect unsafe local`);function g(e,t){return Object.prototype.hasOwnProperty.call(e,t)&&e[t]!==void 0}function _(e,t,n){t===`__proto__`?Object.defineProperty(e,"__proto__",{value:n,writable:!0,enumerable:!0,configurable:!0}):e[t]=n}function v(e){return typeof e==`object`&&!!e&&!Array.isArray(e)}function ne(e,t){if(v(e)&&h in e&&`add`in e&&`field`in e&&typeof e.field==`function`){if(t!==void 0){let n=e.field();return t.listKind==n.listKind&&t.scalar===n.scalar&&t.message?.typeName===n.message?.typeName&&t.enum?.typeName===n.enum?.typeName}return!0}return!1}function re(e,t){if(v(e)&&h in e&&`has`in e&&`field`in e&&typeof e.field==`function`){if(t!==void 0){let n=e.field();return t.mapKey===n.mapKey&&t.mapKind==n.mapKind&&t.scalar===n.scalar&&t.message?.typeName===n.message?.typeName&&t.enum?.typeName===n.enum?.typeName}return!0}return!1}function ie(e,t){return v(e)&&h in e&&`desc`in e&&v(e.desc)&&e.desc.kind===`message`&&(t===void 0||e.desc.typeName==t.typeName)}function y(e){let t=e.fields[0];return se(e.typeName)&&t!==void 0&&t.fieldKind==`scalar`&&t.name==`value`&&t.number==1}function ae(e){switch(e.typeName){case`google.protobuf.Any`:case`google.protobuf.Timestamp`:case`google.protobuf.Duration`:case`google.protobuf.FieldMask`:case`google.protobuf.Struct`:case`google.protobuf.Value`:case`google.protobuf.ListValue`:return!0;default:return y(e)}}var oe=new Set([`google.protobuf.DoubleValue`,`google.protobuf.FloatValue`,`google.protobuf.Int64Value`,`google.protobuf.UInt64Value`,`google.protobuf.Int32Value`,`google.protobuf.UInt32Value`,`google.protobuf.BoolValue`,`google.protobuf.StringValue`,`google.protobuf.BytesValue`]);function se(e){return oe.has(e)}var ce=999,le=998,ue=2;function b(e,t){return to(t,e)?t:fe(e)(t)}var de=new WeakMap;function fe(e){let t=de.get(e);return t===void 0&&(t=function(e){let t=e.typeName,{properties:n,prototype:r}=function(e){let t=[],n={},r=function(e){switch(e.file.edition){case ce:return!1;case le:return!0;default:return e.fields.some(e=>e.presence!=ue&&e.fieldKind!=`message`&&!e.oneof)}}(e);for(let i of e.members){let e=i.localName;if(i.kind==`oneof`)t.push({name:e,kind:ge,constant:void 0,convert:_e(i)});else switch(i.fieldKind){case`message`:t.push({name:e,kind:pe,constant:void 0,convert:et(i)});break;case`list`:t.push({name:e,kind:me,constant:void 0,convert:i.listKind==`message`?et(i)??(e=>e):i.scalar==V.BYTES?x:void 0});break;case`map`:t.push({name:e,kind:he,constant:void 0,convert:i.mapKind==`message`?et(i)??(e=>e):i.scalar==V.BYTES?x:void 0});break;default:{let a=tt(i);t.push({name:e,kind:pe,constant:i.presence==ue?a:void 0,convert:i.fieldKind==`scalar`&&i.scalar==V.BYTES?x:void 0}),r&&(n[e]=a)}}}return{properties:t,prototype:r?n:void 0}}(e);return e=>{let i;r===void 0?i={$typeName:t}:(i=Object.create(r),i.$typeName=t);for(let t=0;t<n.length;t++){let r=n[t],a=r.name,o=e?.[a];switch(r.kind){case pe:o==null?r.constant!==void 0&&(i[a]=r.constant):i[a]=r.convert===void 0?o:r.convert(o);break;case me:i[a]=r.convert!==void 0&&Array.isArray(o)?o.map(r.convert):o??[];break;case he:if(r.convert===void 0||!v(o))i[a]=o??{};else{let e={},t=Object.keys(o);for(let n=0;n<t.length;n++)_(e,t[n],r.convert(o[t[n]]));i[a]=e}break;case ge:if(o?.case!=null){let e=r.convert.get(o.case);if(e!==void 0){i[a]={case:o.case,value:e(o.value)};break}}i[a]={case:void 0}}}return i}}(e),de.set(e,t)),t}var pe=0,me=1,he=2,ge=3;function _e(e){let t=new Map;for(let n of e.fields){let e;n.fieldKind==`message`?e=et(n):n.fieldKind==`scalar`&&n.scalar==V.BYTES&&(e=x),t.set(n.localName,e??(e=>e))}return t}function et(e){if(e.fieldKind==`message`&&!e.oneof&&y(e.message))return e.message.fields[0].scalar==V.BYTES?x:void 0;if(e.message.typeName==`google.protobuf.Struct`&&e.parent.typeName!==`google.protobuf.Value`)return;let t=e.message,n;return e=>!v(e)||to(e,t)?e:(n??=fe(t),n(e))}function x(e){return Array.isArray(e)?new Uint8Array(e):e}function tt(e){let t=e.getDefaultValue();return t===void 0?e.fieldKind==`scalar`?p(e.scalar,e.longAsString):e.enum.values[0].number:e.fieldKind==`scalar`&&e.longAsString?t.toString():t}var nt=[`FieldValueInvalidError`,`FieldListRangeError`,`ForeignFieldError`],S=class extends Error{constructor(e,t,n=`FieldValueInvalidError`){super(t),this.name=n,this.field=()=>e}};function rt(e){return e instanceof Error&&nt.includes(e.name)&&`field`in e&&typeof e.field==`function`}var it;function at(){if(!it){let e=globalThis;if(!e.TextEncoder||!e.TextDecoder)throw Error(`encoding API missing: install TextEncoder and TextDecoder on globalThis`);let t=new e.TextEncoder,n=new e.TextDecoder(`utf-8`,{ignoreBOM:!0}),r,i={encodeUtf8(e){return t.encode(e)},decodeUtf8(t,i){return i?(r||=new e.TextDecoder(`utf-8`,{fatal:!0,ignoreBOM:!0})).decode(t):n.decode(t)},checkUtf8(e){try{return encodeURIComponent(e),!0}catch{return!1}}};t.encodeInto&&(i.encodeUtf8Into=t.encodeInto.bind(t));let a=String.prototype.isWellFormed;a&&(i.checkUtf8=e=>a.call(e)),function(e){it=Object.assign(Object.assign({},e),{encodeUtf8Into:e.encodeUtf8Into??ot(e.encodeUtf8.bind(e))})}(i)}return it}function ot(e){return(t,n)=>{let r=e(t);return n.set(r),{written:r.byteLength}}}var C;{let e=C||={};e[e.Varint=0]=`Varint`,e[e.Bit64=1]=`Bit64`,e[e.LengthDelimited=2]=`LengthDelimited`,e[e.StartGroup=3]=`StartGroup`,e[e.EndGroup=4]=`EndGroup`,e[e.Bit32=5]=`Bit32`}var st=class{constructor(e){this.stackPos=[],this.encodeUtf8Into=e?ot(e):at().encodeUtf8Into,this.buffer=lt,this.viewCache=ut,this.pos=0}ensureCapacity(e){let t=this.pos+e;if(t>this.buffer.length){let e=this.buffer.length||ct;for(;e<t;)e*=2;let n=new Uint8Array(e);this.pos>0&&n.set(this.buffer),this.buffer=n}}view(){let e=this.buffer,t=this.viewCache;if(t.byteLength===e.byteLength)return t;let n=new DataView(e.buffer);return this.viewCache=n,n}finish(){let e=this.buffer.slice(0,this.pos);return this.pos=0,this.stackPos=[],e}fork(){return this.stackPos.push(this.pos),this.ensureCapacity(w),this.buffer[this.pos++]=0,this}join(){let e=this.stackPos.pop();if(e===void 0)throw Error(`invalid state, fork stack empty`);let t=this.pos-e-w,n=ft(t);return n>w&&(this.ensureCapacity(n-w),this.buffer.copyWithin(e+n,e+w,this.pos)),this.pos=e,this.uint32(t),this.pos+=t,this}tag(e,t){return this.uint32((e<<3|t)>>>0)}raw(e){return this.ensureCapacity(e.length),this.buffer.set(e,this.pos),this.pos+=e.length,this}uint32(e){if(mt(e),this.ensureCapacity(5),e<128)return this.buffer[this.pos++]=e,this;for(;e>127;)this.buffer[this.pos++]=e&127|128,e>>>=7;return this.buffer[this.pos++]=e,this}int32(e){if(pt(e),e>=0)return this.uint32(e);this.ensureCapacity(10);for(let t=0;t<9;t++)this.buffer[this.pos++]=e&127|128,e>>=7;return this.buffer[this.pos++]=1,this}bool(e){return this.ensureCapacity(1),this.buffer[this.pos++]=+!!e,this}bytes(e){return this.uint32(e.byteLength),this.raw(e)}string(e){typeof e!=`string`&&(e=String(e));let t=e.length;if(t<=dt){this.ensureCapacity(t+1);let n=this.buffer,r=this.pos;n[r++]=t;let i=0;for(;i<t;i++){let t=e.charCodeAt(i);if(t>127)break;n[r++]=t}if(i==t)return this.pos=r,this}this.ensureCapacity(t*3+5);let n=ft(t),r=this.buffer,i=this.pos,{written:a}=this.encodeUtf8Into(e,r.subarray(i+n)),o=ft(a);return o!=n&&r.copyWithin(i+o,i+n,i+n+a),this.uint32(a),this.pos+=a,this}float(e){return function(e){if(typeof e==`string`){let t=e;if(e=Number(e),Number.isNaN(e)&&t!==`NaN`)throw Error(`invalid float32: `+t)}else if(typeof e!=`number`)throw Error(`invalid float32: `+typeof e);if(!Number.isFinite(Math.fround(e))&&Number.isFinite(e))throw Error(`invalid float32: `+e)}(e),this.ensureCapacity(4),this.view().setFloat32(this.pos,e,!0),this.pos+=4,this}double(e){return this.ensureCapacity(8),this.view().setFloat64(this.pos,e,!0),this.pos+=8,this}fixed32(e){return mt(e),this.ensureCapacity(4),this.view().setUint32(this.pos,e,!0),this.pos+=4,this}sfixed32(e){return pt(e),this.ensureCapacity(4),this.view().setInt32(this.pos,e,!0),this.pos+=4,this}sint32(e){return pt(e),this.uint32((e<<1^e>>31)>>>0)}sfixed64(e){let t=d.enc(e);this.ensureCapacity(8);let n=this.view();return n.setInt32(this.pos,t.lo,!0),n.setInt32(this.pos+4,t.hi,!0),this.pos+=8,this}fixed64(e){let t=d.uEnc(e);this.ensureCapacity(8);let n=this.view();return n.setInt32(this.pos,t.lo,!0),n.setInt32(this.pos+4,t.hi,!0),this.pos+=8,this}int64(e){let t=d.enc(e);return this.writeVarint64(t.lo,t.hi)}sint64(e){let t=d.enc(e),n=t.hi>>31,r=t.lo<<1^n,i=(t.hi<<1|t.lo>>>31)^n;return this.writeVarint64(r,i)}uint64(e){let t=d.uEnc(e);return this.writeVarint64(t.lo,t.hi)}writeVarint64(e,t){this.ensureCapacity(10);let n=this.buffer,r=this.pos;for(let i=0;i<28;i+=7){let a=e>>>i,o=!(!(a>>>7)&&t==0);if(n[r++]=(o?a|128:a)&255,!o)return this.pos=r,this}let i=e>>>28&15|(t&7)<<4,a=!!(t>>3);if(n[r++]=(a?i|128:i)&255,!a)return this.pos=r,this;for(let e=3;e<31;e+=7){let i=t>>>e,a=!!(i>>>7);if(n[r++]=(a?i|128:i)&255,!a)return this.pos=r,this}return n[r++]=t>>>31&1,this.pos=r,this}},ct=128,w=1,lt=new Uint8Array,ut=new DataView(lt.buffer),dt=32;function ft(e){return e<128?1:e<16384?2:e<2097152?3:e<268435456?4:5}var T=class{constructor(e,t=at().decodeUtf8){this.decodeUtf8=t,this.varint64Lo=0,this.varint64Hi=0,this.varint64=tc,this.uint32=u,this.buf=e,this.len=e.length,this.pos=0,this.view=new DataView(e.buffer,e.byteOffset,e.byteLength)}tag(){let e=this.pos,t=this.uint32(),n=this.pos-e;if(n>5||n==5&&this.buf[this.pos-1]>15)throw Error(`illegal tag: varint overflows uint32`);let r=t>>>3,i=t&7;if(r<=0||i>5)throw Error(`illegal tag: field no `+r+` wire type `+i);return[r,i]}skip(e,t,n=100){let r=this.pos;switch(e){case C.Varint:for(;this.buf[this.pos++]&128;);break;case C.Bit64:this.pos+=4;case C.Bit32:this.pos+=4;break;case C.LengthDelimited:let r=this.uint32();this.pos+=r;break;case C.StartGroup:if(n<=0)throw Error(`maximum recursion depth reached`);for(;;){let[e,r]=this.tag();if(r===C.EndGroup){if(t!==void 0&&e!==t)throw Error(`invalid end group tag`);break}this.skip(r,e,n-1)}break;default:throw Error(`cant skip wire type `+e)}return this.assertBounds(),this.buf.subarray(r,this.pos)}assertBounds(){if(this.pos>this.len)throw RangeError(`premature EOF`)}int32(){return this.uint32()|0}sint32(){let e=this.uint32();return e>>>1^-(e&1)}int64(){return this.varint64(),d.dec(this.varint64Lo,this.varint64Hi)}uint64(){return this.varint64(),d.uDec(this.varint64Lo,this.varint64Hi)}sint64(){this.varint64();let e=this.varint64Lo,t=this.varint64Hi,n=-(e&1);return e=(e>>>1|(t&1)<<31)^n,t=t>>>1^n,d.dec(e,t)}bool(){let e=this.buf[this.pos];return e<128?(this.pos++,e!==0):(this.varint64(),this.varint64Lo!==0||this.varint64Hi!==0)}fixed32(){return this.view.getUint32((this.pos+=4)-4,!0)}sfixed32(){return this.view.getInt32((this.pos+=4)-4,!0)}fixed64(){return d.uDec(this.sfixed32(),this.sfixed32())}sfixed64(){return d.dec(this.sfixed32(),this.sfixed32())}float(){return this.view.getFloat32((this.pos+=4)-4,!0)}double(){return this.view.getFloat64((this.pos+=8)-8,!0)}bytes(){let e=this.uint32(),t=this.pos;return this.pos+=e,this.assertBounds(),this.buf.subarray(t,t+e)}string(e){let t=this.uint32(),n=this.pos;this.pos+=t,this.assertBounds();let r=this.buf;if(t<=dt){let i=Array(t);for(let a=0;a<t;a++){let t=r[n+a];if(t>127)return this.decodeUtf8(r.subarray(n,this.pos),e);i[a]=t}return String.fromCharCode.apply(String,i)}return this.decodeUtf8(r.subarray(n,this.pos),e)}};function pt(e){if(typeof e==`string`)e=Number(e);else if(typeof e!=`number`)throw Error(`invalid int32: `+typeof e);if(!Number.isInteger(e)||e>0x7fffffff||e<-0x80000000)throw Error(`invalid int32: `+e)}function mt(e){if(typeof e==`string`)e=Number(e);else if(typeof e!=`number`)throw Error(`invalid uint32: `+typeof e);if(!Number.isInteger(e)||e>0xffffffff||e<0)throw Error(`invalid uint32: `+e)}function ht(e,t){let n=e.fieldKind==`list`?ne(t,e):e.fieldKind==`map`?re(t,e):_t(e,t),r;if(n!==!0){switch(e.fieldKind){case`list`:r=`expected ${tn(e)}, got ${O(t)}`;break;case`map`:r=`expected ${nn(e)}, got ${O(t)}`;break;default:r=D(e,t,n)}return new S(e,r)}}function gt(e,t,n){let r=_t(e,n);if(r!==!0)return new S(e,`list item #${t+1}: ${D(e,n,r)}`)}function _t(e,t){return e.scalar===void 0?e.enum===void 0?ie(t,e.message):e.enum.open?E(V.INT32)(t):e.enum.values.some(e=>e.number===t):E(e.scalar)(t)}function E(e){switch(e){case V.DOUBLE:return e=>typeof e==`number`;case V.FLOAT:return e=>typeof e==`number`?!Number.isFinite(Math.fround(e))&&Number.isFinite(e)?`${e.toFixed()} out of range`:!0:!1;case V.INT32:case V.SFIXED32:case V.SINT32:return e=>typeof e!=`number`||!Number.isInteger(e)?!1:e>0x7fffffff||e<-0x80000000?`${e.toFixed()} out of range`:!0;case V.FIXED32:case V.UINT32:return e=>typeof e!=`number`||!Number.isInteger(e)?!1:e>0xffffffff||e<0?`${e.toFixed()} out of range`:!0;case V.BOOL:return e=>typeof e==`boolean`;case V.STRING:return e=>typeof e==`string`?at().checkUtf8(e)||`invalid UTF8`:!1;case V.BYTES:return e=>e instanceof Uint8Array;case V.INT64:case V.SFIXED64:case V.SINT64:return e=>{if(typeof e==`bigint`||typeof e==`number`||typeof e==`string`&&e.length>0)try{return d.parse(e),!0}catch{return`${e} out of range`}return!1};case V.FIXED64:case V.UINT64:return e=>{if(typeof e==`bigint`||typeof e==`number`||typeof e==`string`&&e.length>0)try{return d.uParse(e),!0}catch{return`${e} out of range`}return!1}}}function D(e,t,n){return n=typeof n==`string`?`: ${n}`:`, got ${O(t)}`,e.scalar===void 0?e.enum===void 0?`expected ${en(e.message)}`+n:`expected ${e.enum.toString()}`+n:`expected ${function(e){switch(e){case V.STRING:return`string`;case V.BOOL:return`boolean`;case V.INT64:case V.SINT64:case V.SFIXED64:return`bigint (int64)`;case V.UINT64:case V.FIXED64:return`bigint (uint64)`;case V.BYTES:return`Uint8Array`;case V.DOUBLE:return`number (float64)`;case V.FLOAT:return`number (float32)`;case V.FIXED32:case V.UINT32:return`number (uint32)`;case V.INT32:case V.SFIXED32:case V.SINT32:return`number (int32)`}}(e.scalar)}`+n}function O(e){switch(typeof e){case`object`:return e===null?`null`:e instanceof Uint8Array?`Uint8Array(${e.length})`:Array.isArray(e)?`Array(${e.length})`:ne(e)?tn(e.field()):re(e)?nn(e.field()):ie(e)?en(e.desc):to(e)?`message ${e.$typeName}`:`object`;case`string`:return e.length>30?`string`:`"${e.split(`"`).join(`\\"`)}"`;case`boolean`:case`number`:return String(e);case`bigint`:return String(e)+`n`;default:return typeof e}}function en(e){return`ReflectMessage (${e.typeName})`}function tn(e){switch(e.listKind){case`message`:return`ReflectList (${e.message.toString()})`;case`enum`:return`ReflectList (${e.enum.toString()})`;case`scalar`:return`ReflectList (${V[e.scalar]})`}}function nn(e){switch(e.mapKind){case`message`:return`ReflectMap (${V[e.mapKey]}, ${e.message.toString()})`;case`enum`:return`ReflectMap (${V[e.mapKey]}, ${e.enum.toString()})`;case`scalar`:return`ReflectMap (${V[e.mapKey]}, ${V[e.scalar]})`}}var rn=0;function k(e){if(e.message.typeName==`google.protobuf.Struct`&&e.parent.typeName!=`google.protobuf.Value`)return{toMessage:e=>an(e),toLocal:e=>on(e)};if(e.fieldKind==`message`&&!e.oneof&&y(e.message)){let t=e.message,n=t.fields[0].localName;return{toMessage:e=>{let r=b(t);return e!==void 0&&(r[n]=e),r},toLocal:e=>e[n]}}let t=e.message;return{toMessage:e=>e===void 0?b(t):e,toLocal:e=>e}}function an(e){let t={$typeName:`google.protobuf.Struct`,fields:{}};if(v(e))for(let n of Object.keys(e))_(t.fields,n,cn(e[n]));return t}function on(e){let t={};for(let n of Object.keys(e.fields))_(t,n,sn(e.fields[n]));return t}function sn(e){switch(e.kind.case){case`structValue`:return on(e.kind.value);case`listValue`:return e.kind.value.values.map(sn);case`nullValue`:case void 0:return null;default:return e.kind.value}}function cn(e){let t={$typeName:`google.protobuf.Value`,kind:{case:void 0}};switch(typeof e){case`number`:t.kind={case:`numberValue`,value:e};break;case`string`:t.kind={case:`stringValue`,value:e};break;case`boolean`:t.kind={case:`boolValue`,value:e};break;case`object`:if(e===null)t.kind={case:`nullValue`,value:rn};else if(Array.isArray(e)){let n={$typeName:`google.protobuf.ListValue`,values:[]};if(Array.isArray(e))for(let t of e)n.values.push(cn(t));t.kind={case:`listValue`,value:n}}else t.kind={case:`structValue`,value:an(e)}}return t}function ln(e,t,n=!0){return new dn(e,t,n)}var un=new WeakMap,dn=class{get sortedFields(){let e=un.get(this.desc);if(e)return e;let t=this.desc.fields.concat().sort((e,t)=>e.number-t.number);return un.set(this.desc,t),t}constructor(e,t,n=!0){this.lists=new Map,this.maps=new Map,this.check=n,this.desc=e,this.message=this[h]=t??b(e),this.fields=e.fields,this.oneofs=e.oneofs,this.members=e.members}findNumber(e){return this._fieldsByNumber||=new Map(this.desc.fields.map(e=>[e.number,e])),this._fieldsByNumber.get(e)}oneofCase(e){return A(this.message,e),function(e,t){let n=e[t.localName].case;return n===void 0?n:t.fields.find(e=>e.localName===n)}(this.message,e)}isSet(e){return A(this.message,e),function(e,t){let n=t.localName;if(t.oneof)return e[t.oneof.localName].case===n;if(t.presence!=m)return e[n]!==void 0&&Object.prototype.hasOwnProperty.call(e,n);switch(t.fieldKind){case`list`:return e[n].length>0;case`map`:return Object.keys(e[n]).length>0;case`scalar`:return!te(t.scalar,e[n]);case`enum`:return e[n]!==t.enum.values[0].number}throw Error(`message field with implicit presence`)}(this.message,e)}clear(e){A(this.message,e),function(e,t){let n=t.localName;if(t.oneof){let r=t.oneof.localName;e[r].case===n&&(e[r]={case:void 0})}else if(t.presence!=m)delete e[n];else switch(t.fieldKind){case`map`:e[n]={};break;case`list`:e[n]=[];break;case`enum`:e[n]=t.enum.values[0].number;break;case`scalar`:e[n]=p(t.scalar,t.longAsString)}}(this.message,e)}get(e){A(this.message,e);let t=function(e,t){if(t.oneof){let n=e[t.oneof.localName];return n.case===t.localName?n.value:void 0}return e[t.localName]}(this.message,e);switch(e.fieldKind){case`list`:let n=this.lists.get(e);return n&&n[h]===t||this.lists.set(e,n=new fn(e,t,this.check)),n;case`map`:let r=this.maps.get(e);return r&&r[h]===t||this.maps.set(e,r=new pn(e,t,this.check)),r;case`message`:return hn(e,t,this.check);case`scalar`:return t===void 0?p(e.scalar,!1):rr(e,t);case`enum`:return t??e.enum.values[0].number}}set(e,t){if(A(this.message,e),this.check){let n=ht(e,t);if(n)throw n}let n;n=e.fieldKind==`message`?mn(e,t):re(t)||ne(t)?t[h]:ir(e,t),function(e,t,n){t.oneof?e[t.oneof.localName]={case:t.localName,value:n}:e[t.localName]=n}(this.message,e,n)}getUnknown(){return this.message.$unknown}setUnknown(e){this.message.$unknown=e}};function A(e,t){if(t.parent.typeName!==e.$typeName)throw new S(t,`cannot use ${t.toString()} with message ${e.$typeName}`,`ForeignFieldError`)}var fn=class{field(){return this._field}get size(){return this._arr.length}constructor(e,t,n){this._field=e,this._arr=this[h]=t,this.check=n}get(e){let t=this._arr[e];return t===void 0?void 0:_n(this._field,t,this.check)}set(e,t){if(e<0||e>=this._arr.length)throw new S(this._field,`list item #${e+1}: out of range`);if(this.check){let n=gt(this._field,e,t);if(n)throw n}this._arr[e]=gn(this._field,t)}add(e){if(this.check){let t=gt(this._field,this._arr.length,e);if(t)throw t}this._arr.push(gn(this._field,e))}clear(){this._arr.splice(0,this._arr.length)}[Symbol.iterator](){return this.values()}keys(){return this._arr.keys()}*values(){for(let e of this._arr)yield _n(this._field,e,this.check)}*entries(){for(let e=0;e<this._arr.length;e++)yield[e,_n(this._field,this._arr[e],this.check)]}},pn=class{constructor(e,t,n=!0){this.obj=this[h]=t??{},this.check=n,this._field=e}field(){return this._field}set(e,t){if(this.check){let n=function(e,t,n){let r=E(e.mapKey)(t);if(r!==!0)return new S(e,`invalid map key: ${D({scalar:e.mapKey},t,r)}`);let i=_t(e,n);if(i!==!0)return new S(e,`map entry ${O(t)}: ${D(e,n,i)}`)}(this._field,e,t);if(n)throw n}return _(this.obj,tr(e),function(e,t){return e.mapKind==`message`?mn(e,t):ir(e,t)}(this._field,t)),this}delete(e){let t=tr(e),n=Object.prototype.hasOwnProperty.call(this.obj,t);return n&&delete this.obj[t],n}clear(){for(let e of Object.keys(this.obj))delete this.obj[e]}get(e){let t=function(e,t){return Object.prototype.hasOwnProperty.call(e,t)?e[t]:void 0}(this.obj,tr(e));return t!==void 0&&(t=er(this._field,t,this.check)),t}has(e){return Object.prototype.hasOwnProperty.call(this.obj,tr(e))}*keys(){for(let e of Object.keys(this.obj))yield nr(e,this._field.mapKey)}*entries(){for(let e of Object.entries(this.obj))yield[nr(e[0],this._field.mapKey),er(this._field,e[1],this.check)]}[Symbol.iterator](){return this.entries()}get size(){return Object.keys(this.obj).length}*values(){for(let e of Object.values(this.obj))yield er(this._field,e,this.check)}forEach(e,t){for(let n of this.entries())e.call(t,n[1],n[0],this)}};function mn(e,t){return ie(t)?function(e){return se(e.$typeName)}(t.message)&&!e.oneof&&e.fieldKind==`message`?t.message.value:t.desc.typeName==`google.protobuf.Struct`&&e.parent.typeName!=`google.protobuf.Value`?on(t.message):t.message:t}function hn(e,t,n){return t!==void 0&&(y(e.message)&&!e.oneof&&e.fieldKind==`message`?t={$typeName:e.message.typeName,value:rr(e.message.fields[0],t)}:e.message.typeName==`google.protobuf.Struct`&&e.parent.typeName!=`google.protobuf.Value`&&v(t)&&(t=an(t))),new dn(e.message,t,n)}function gn(e,t){return e.listKind==`message`?mn(e,t):ir(e,t)}function _n(e,t,n){return e.listKind==`message`?hn(e,t,n):rr(e,t)}function er(e,t,n){return e.mapKind==`message`?hn(e,t,n):t}function tr(e){return typeof e==`string`||typeof e==`number`?e:String(e)}function nr(e,t){switch(t){case V.STRING:return e;case V.INT32:case V.FIXED32:case V.UINT32:case V.SFIXED32:case V.SINT32:{let t=Number.parseInt(e);if(Number.isFinite(t))return t;break}case V.BOOL:switch(e){case`true`:return!0;case`false`:return!1}break;case V.UINT64:case V.FIXED64:try{return d.uParse(e)}catch{}break;default:try{return d.parse(e)}catch{}}return e}function rr(e,t){switch(e.scalar){case V.INT64:case V.SFIXED64:case V.SINT64:`longAsString`in e&&e.longAsString&&typeof t==`string`&&(t=d.parse(t));break;case V.FIXED64:case V.UINT64:`longAsString`in e&&e.longAsString&&typeof t==`string`&&(t=d.uParse(t))}return t}function ir(e,t){switch(e.scalar){case V.INT64:case V.SFIXED64:case V.SINT64:`longAsString`in e&&e.longAsString?t=String(t):(typeof t==`string`||typeof t==`number`)&&(t=d.parse(t));break;case V.FIXED64:case V.UINT64:`longAsString`in e&&e.longAsString?t=String(t):(typeof t==`string`||typeof t==`number`)&&(t=d.uParse(t))}return t}var ar=Uint8Array.prototype.setFromBase64;function or(e){let t=e.length,n=t-(t+3>>2);!(t&3)&&e[t-1]==`=`&&(n-=e[t-2]==`=`?2:1);let r=new Uint8Array(n),i=-1;if(ar)try{let n=ar.call(r,e);n.read==t&&(i=n.written)}catch{}return i<0&&(i=function(e,t){let n=function(){if(!j){j=[];let e=fr(`std`);for(let t=0;t<e.length;t++)j[e[t].charCodeAt(0)]=t;j[45]=e.indexOf(`+`),j[95]=e.indexOf(`/`)}return j}(),r=0,i=0,a,o=0;for(let s=0;s<t.length;s++){if((a=n[t.charCodeAt(s)])===void 0)switch(t[s]){case`=`:i=0;case`
`:case`\r`:case`	`:case` `:continue;default:throw Error(`invalid base64 string`)}switch(i){case 0:o=a,i=1;break;case 1:e[r++]=o<<2|(a&48)>>4,o=a,i=2;break;case 2:e[r++]=(o&15)<<4|(a&60)>>2,o=a,i=3;break;case 3:e[r++]=(o&3)<<6|a,i=0}}if(i==1)throw Error(`invalid base64 string`);return r}(r,e)),i==n?r:r.subarray(0,i)}var sr=Uint8Array.prototype.toBase64,cr={std:{alphabet:`base64`,omitPadding:!1},std_raw:{alphabet:`base64`,omitPadding:!0},url:{alphabet:`base64url`,omitPadding:!0}};function lr(e,t=`std`){if(sr)return sr.call(e,cr[t]);let n=fr(t),r=t==`std`,i=``,a=0,o,s=0;for(let t=0;t<e.length;t++)switch(o=e[t],a){case 0:i+=n[o>>2],s=(o&3)<<4,a=1;break;case 1:i+=n[s|o>>4],s=(o&15)<<2,a=2;break;case 2:i+=n[s|o>>6],i+=n[o&63],a=0}return a&&(i+=n[s],r&&(i+=`=`,a==1&&(i+=`=`))),i}var ur,dr,j;function fr(e){return ur||(ur=`ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/`.split(``),dr=ur.slice(0,-2).concat(`-`,`_`)),e==`url`?dr:ur}function M(e){let t=!1,n=[];for(let r=0;r<e.length;r++){let i=e.charAt(r);switch(i){case`_`:t=!0;break;case`0`:case`1`:case`2`:case`3`:case`4`:case`5`:case`6`:case`7`:case`8`:case`9`:n.push(i),t=!1;break;default:t&&(t=!1,i=i.toUpperCase()),n.push(i)}}return n.join(``)}function pr(e){return e.replace(/[A-Z]/g,e=>`_`+e.toLowerCase())}var mr=new Set([`constructor`,`toString`,`toJSON`,`valueOf`]);function N(e){return mr.has(e)?e+`$`:e}function hr(e){for(let t of e.field)g(t,`jsonName`)||(t.jsonName=M(t.name));e.nestedType.forEach(hr)}function gr(e,t){let n=e.values.find(e=>e.name===t);if(!n)throw Error(`cannot parse ${e} default value: ${t}`);return n.number}function _r(e,t){switch(e){case V.STRING:return t;case V.BYTES:{let n=ei(t);if(n===!1)throw Error(`cannot parse ${V[e]} default value: ${t}`);return n}case V.INT64:case V.SFIXED64:case V.SINT64:return d.parse(t);case V.UINT64:case V.FIXED64:return d.uParse(t);case V.DOUBLE:case V.FLOAT:switch(t){case`inf`:return 1/0;case`-inf`:return-1/0;case`nan`:return NaN;default:return parseFloat(t)}case V.BOOL:return t===`true`;case V.INT32:case V.UINT32:case V.SINT32:case V.FIXED32:case V.SFIXED32:return parseInt(t,10)}}function ei(e){let t=[],n={tail:e,c:``,next(){return this.tail.length!=0&&(this.c=this.tail[0],this.tail=this.tail.substring(1),!0)},take(e){if(this.tail.length>=e){let t=this.tail.substring(0,e);return this.tail=this.tail.substring(e),t}return!1}};for(;n.next();)if(n.c===`\\`){if(n.next())switch(n.c){case`\\`:t.push(n.c.charCodeAt(0));break;case`b`:t.push(8);break;case`f`:t.push(12);break;case`n`:t.push(10);break;case`r`:t.push(13);break;case`t`:t.push(9);break;case`v`:t.push(11);break;case`0`:case`1`:case`2`:case`3`:case`4`:case`5`:case`6`:case`7`:{let e=n.c,r=n.take(2);if(r===!1)return!1;let i=parseInt(e+r,8);if(Number.isNaN(i))return!1;t.push(i);break}case`x`:{let e=n.c,r=n.take(2);if(r===!1)return!1;let i=parseInt(e+r,16);if(Number.isNaN(i))return!1;t.push(i);break}case`u`:{let e=n.c,r=n.take(4);if(r===!1)return!1;let i=parseInt(e+r,16);if(Number.isNaN(i))return!1;let a=new Uint8Array(4);new DataView(a.buffer).setInt32(0,i,!0),t.push(a[0],a[1],a[2],a[3]);break}case`U`:{let e=n.c,r=n.take(8);if(r===!1)return!1;let i=d.uEnc(e+r),a=new Uint8Array(8),o=new DataView(a.buffer);o.setInt32(0,i.lo,!0),o.setInt32(4,i.hi,!0),t.push(a[0],a[1],a[2],a[3],a[4],a[5],a[6],a[7])}}}else t.push(n.c.charCodeAt(0));return new Uint8Array(t)}function*ti(e){switch(e.kind){case`file`:for(let t of e.messages)yield t,yield*ti(t);yield*e.enums,yield*e.services,yield*e.extensions;break;case`message`:for(let t of e.nestedMessages)yield t,yield*ti(t);yield*e.nestedEnums,yield*e.nestedExtensions}}function ni(e,t){return function(e,t){let n=function(){let e=new Map,t=new Map,n=new Map;return{kind:`registry`,types:e,extendees:t,[Symbol.iterator](){return e.values()},get files(){return n.values()},addFile(e,t,r){if(n.set(e.proto.name,e),!t)for(let t of ti(e))this.add(t);if(r)for(let n of e.dependencies)this.addFile(n,t,r)},add(n){if(n.kind==`extension`){let e=t.get(n.extendee.typeName);e||t.set(n.extendee.typeName,e=new Map),e.set(n.number,n)}e.set(n.typeName,n)},get(t){return e.get(t)},getFile(e){return n.get(e)},getMessage(t){let n=e.get(t);return n?.kind==`message`?n:void 0},getEnum(t){let n=e.get(t);return n?.kind==`enum`?n:void 0},getExtension(t){let n=e.get(t);return n?.kind==`extension`?n:void 0},getExtensionFor(e,n){return t.get(e.typeName)?.get(n)},getService(t){let n=e.get(t);return n?.kind==`service`?n:void 0}}}();if(!e.length)return n;if(`$typeName`in e[0]&&e[0].$typeName==`google.protobuf.FileDescriptorSet`){for(let t of e[0].file)ia(t,n);return n}if(`$typeName`in e[0]){let t=e[0],r=e[1],i=new Set;function a(e){let t=[];for(let a of e.dependency){if(n.getFile(a)!=null||i.has(a))continue;let o=r(a);if(!o)throw Error(`Unable to resolve ${a}, imported by ${e.name}`);`kind`in o?n.addFile(o,!1,!0):(i.add(o.name),t.push(o))}return t.concat(...t.map(a))}for(let e of[t,...a(t)].reverse())ia(e,n)}else for(let t of e)for(let e of t.files)n.addFile(e);return n}([e,t])}var ri=998,ii=999,ai=9999,oi=9,P=10,F=11,si=12,ci=14,li=3,ui=2,di=1,fi=0,pi=1,mi=2,hi=3,gi=1,_i=2,ea=1,ta=2,na=1002,ra={998:{fieldPresence:1,enumType:2,repeatedFieldEncoding:2,utf8Validation:3,messageEncoding:1,jsonFormat:2,enforceNamingStyle:2,defaultSymbolVisibility:1,enforceProtoLimits:1},999:{fieldPresence:2,enumType:1,repeatedFieldEncoding:1,utf8Validation:2,messageEncoding:1,jsonFormat:1,enforceNamingStyle:2,defaultSymbolVisibility:1,enforceProtoLimits:1},1e3:{fieldPresence:1,enumType:1,repeatedFieldEncoding:1,utf8Validation:2,messageEncoding:1,jsonFormat:1,enforceNamingStyle:2,defaultSymbolVisibility:1,enforceProtoLimits:1},1001:{fieldPresence:1,enumType:1,repeatedFieldEncoding:1,utf8Validation:2,messageEncoding:1,jsonFormat:1,enforceNamingStyle:1,defaultSymbolVisibility:2,enforceProtoLimits:1},1002:{fieldPresence:1,enumType:1,repeatedFieldEncoding:1,utf8Validation:2,messageEncoding:1,jsonFormat:1,enforceNamingStyle:3,defaultSymbolVisibility:4,enforceProtoLimits:2}};function ia(e,t){let n={kind:`file`,proto:e,deprecated:e.options?.deprecated??!1,edition:function(e){switch(e.syntax){case``:case`proto2`:return ri;case`proto3`:return ii;case`editions`:if(e.edition===ai)return na;if(e.edition in ra)return e.edition;throw Error(`${e.name}: unsupported edition`);default:throw Error(`${e.name}: unsupported syntax "${e.syntax}"`)}}(e),name:e.name.replace(/\.proto$/,``),dependencies:function(e,t){return e.dependency.map(n=>{let r=t.getFile(n);if(!r)throw Error(`Cannot find ${n}, imported by ${e.name}`);return r})}(e,t),enums:[],messages:[],extensions:[],services:[],toString(){return`file ${e.name}`}},r=new Map,i={get(e){return r.get(e)},add(e){R(e.proto.options?.mapEntry===!0),r.set(e.typeName,e)}};for(let r of e.enumType)sa(r,n,void 0,t);for(let r of e.messageType)ca(r,n,void 0,t,i);for(let r of e.service)la(r,n,t);aa(n,t);for(let e of r.values())oa(e,t,i);for(let e of n.messages)oa(e,t,i),aa(e,t);t.addFile(n,!0)}function aa(e,t){switch(e.kind){case`file`:for(let n of e.proto.extension){let r=da(n,e,t);e.extensions.push(r),t.add(r)}break;case`message`:for(let n of e.proto.extension){let r=da(n,e,t);e.nestedExtensions.push(r),t.add(r)}for(let n of e.nestedMessages)aa(n,t)}}function oa(e,t,n){let r=e.proto.oneofDecl.map(t=>function(e,t){return{kind:`oneof`,proto:e,deprecated:!1,parent:t,fields:[],name:e.name,localName:N(M(e.name)),toString(){return`oneof ${t.typeName}.${this.name}`}}}(t,e)),i=new Set;for(let a of e.proto.field){let o=ma(a,r),s=da(a,e,t,o,n);e.fields.push(s),e.field[s.localName]=s,o===void 0?e.members.push(s):(o.fields.push(s),i.has(o)||(i.add(o),e.members.push(o)))}for(let t of r.filter(e=>i.has(e)))e.oneofs.push(t);for(let r of e.nestedMessages)oa(r,t,n)}function sa(e,t,n,r){var i,a;let o=function(e,t){let n=(e.substring(0,1)+e.substring(1).replace(/[A-Z]/g,e=>`_`+e)).toLowerCase()+`_`;for(let e of t){if(!e.name.toLowerCase().startsWith(n))return;let t=e.name.substring(n.length);if(t.length==0||/^\d/.test(t))return}return n}(e.name,e.value),s={kind:`enum`,proto:e,deprecated:e.options?.deprecated??!1,file:t,parent:n,open:!0,name:e.name,typeName:pa(e,n,t),value:{},values:[],sharedPrefix:o,toString(){return`enum ${this.typeName}`}};s.open=ea==L(`enumType`,{proto:s.proto,parent:s.parent??s.file}),r.add(s);for(let t of e.value){let e=t.name,n={kind:`enum_value`,proto:t,deprecated:t.options?.deprecated??!1,parent:s,name:e,localName:N(o==null?e:e.substring(o.length)),number:t.number,jsonName:fa(t)??e,toString(){return`enum value ${s.typeName}.${e}`}};s.values.push(n),(i=s.value)[a=t.number]??(i[a]=n)}(n?.nestedEnums??t.enums).push(s)}function ca(e,t,n,r,i){let a={kind:`message`,proto:e,deprecated:e.options?.deprecated??!1,file:t,parent:n,name:e.name,typeName:pa(e,n,t),fields:[],field:{},oneofs:[],members:[],nestedEnums:[],nestedMessages:[],nestedExtensions:[],toString(){return`message ${this.typeName}`}};e.options?.mapEntry===!0?i.add(a):((n?.nestedMessages??t.messages).push(a),r.add(a));for(let n of e.enumType)sa(n,t,a,r);for(let n of e.nestedType)ca(n,t,a,r,i)}function la(e,t,n){let r={kind:`service`,proto:e,deprecated:e.options?.deprecated??!1,file:t,name:e.name,typeName:pa(e,void 0,t),methods:[],method:{},toString(){return`service ${this.typeName}`}};t.services.push(r),n.add(r);for(let t of e.method){let e=ua(t,r,n);r.methods.push(e),r.method[e.localName]=e}}function ua(e,t,n){let r;r=e.clientStreaming&&e.serverStreaming?`bidi_streaming`:e.clientStreaming?`client_streaming`:e.serverStreaming?`server_streaming`:`unary`;let i=n.getMessage(I(e.inputType)),a=n.getMessage(I(e.outputType));R(i,`invalid MethodDescriptorProto: input_type ${e.inputType} not found`),R(a,`invalid MethodDescriptorProto: output_type ${e.inputType} not found`);let o=e.name;return{kind:`rpc`,proto:e,deprecated:e.options?.deprecated??!1,parent:t,name:o,localName:N(o.length?N(o[0].toLowerCase()+o.substring(1)):o),methodKind:r,input:i,output:a,idempotency:e.options?.idempotencyLevel??fi,toString(){return`rpc ${t.typeName}.${o}`}}}function da(e,t,n,r,i){let a=i===void 0,o={kind:`field`,proto:e,deprecated:e.options?.deprecated??!1,name:e.name,number:e.number,scalar:void 0,message:void 0,enum:void 0,presence:function(e,t,n,r){if(e.label==ui)return hi;if(e.label==li)return mi;if(t||e.proto3Optional||n)return pi;let i=L(`fieldPresence`,{proto:e,parent:r});return i==mi&&(e.type==F||e.type==P)?pi:i}(e,r,a,t),utf8Validation:ta==L(`utf8Validation`,{proto:e,parent:t}),listKind:void 0,mapKind:void 0,mapKey:void 0,delimitedEncoding:void 0,packed:void 0,longAsString:!1,getDefaultValue:void 0},s;if(a){let r=t.kind==`file`?t:t.file,i=t.kind==`file`?void 0:t,a=pa(e,i,r);o.kind=`extension`,o.file=r,o.parent=i,o.oneof=void 0,o.typeName=a,o.jsonName=`[${a}]`,s=()=>`extension ${a}`;let c=n.getMessage(I(e.extendee));R(c,`invalid FieldDescriptorProto: extendee ${e.extendee} not found`),o.extendee=c}else{let n=t;R(n.kind==`message`),o.parent=n,o.oneof=r,o.localName=r?M(e.name):N(M(e.name)),o.jsonName=e.jsonName,s=()=>`field ${n.typeName}.${e.name}`}Object.defineProperty(o,"toString",{value:s,writable:!0,enumerable:!0,configurable:!0});let c=e.label,l=e.type,u=e.options?.jstype;if(c===li){let r=l==F?i?.get(I(e.typeName)):void 0;if(r){o.fieldKind=`map`;let{key:e,value:t}=function(e){let t=e.fields.find(e=>e.number===1),n=e.fields.find(e=>e.number===2);return R(t&&t.fieldKind==`scalar`&&t.scalar!=V.BYTES&&t.scalar!=V.FLOAT&&t.scalar!=V.DOUBLE&&n&&n.fieldKind!=`list`&&n.fieldKind!=`map`),{key:t,value:n}}(r);return o.mapKey=e.scalar,o.mapKind=t.fieldKind,o.message=t.message,o.delimitedEncoding=!1,o.enum=t.enum,o.scalar=t.scalar,o}switch(o.fieldKind=`list`,l){case F:case P:o.listKind=`message`,o.message=n.getMessage(I(e.typeName)),R(o.message),o.delimitedEncoding=ha(e,t);break;case ci:o.listKind=`enum`,o.enum=n.getEnum(I(e.typeName)),R(o.enum);break;default:o.listKind=`scalar`,o.scalar=l,o.longAsString=u==di}return o.packed=function(e,t){if(e.label!=li)return!1;switch(e.type){case oi:case si:case P:case F:return!1}let n=e.options;return n&&g(n,`packed`)?n.packed:gi==L(`repeatedFieldEncoding`,{proto:e,parent:t})}(e,t),o}switch(l){case F:case P:o.fieldKind=`message`,o.message=n.getMessage(I(e.typeName)),R(o.message,`invalid FieldDescriptorProto: type_name ${e.typeName} not found`),o.delimitedEncoding=ha(e,t),o.getDefaultValue=()=>void 0;break;case ci:{let t=n.getEnum(I(e.typeName));R(t!==void 0,`invalid FieldDescriptorProto: type_name ${e.typeName} not found`),o.fieldKind=`enum`,o.enum=n.getEnum(I(e.typeName)),o.getDefaultValue=()=>g(e,`defaultValue`)?gr(t,e.defaultValue):void 0;break}default:o.fieldKind=`scalar`,o.scalar=l,o.longAsString=u==di,o.getDefaultValue=()=>g(e,`defaultValue`)?_r(l,e.defaultValue):void 0}return o}function fa(e){let t;for(let n of e.options?.$unknown??[]){if(n.no!==998||n.wireType!==C.LengthDelimited)continue;let e=new T(new T(n.data).bytes());for(;e.pos<e.len;){let[n,r]=e.tag();n===1&&r===C.LengthDelimited?t=e.string():e.skip(r,n)}}return t}function pa(e,t,n){return t?`${t.typeName}.${e.name}`:n.proto.package.length>0?`${n.proto.package}.${e.name}`:`${e.name}`}function I(e){return e.startsWith(`.`)?e.substring(1):e}function ma(e,t){if(!g(e,`oneofIndex`)||e.proto3Optional)return;let n=t[e.oneofIndex];return R(n,`invalid FieldDescriptorProto: oneof #${e.oneofIndex} for field #${e.number} not found`),n}function ha(e,t){return e.type==P||_i==L(`messageEncoding`,{proto:e,parent:t})}function L(e,t){let n=t.proto.options?.features;if(n){let t=n[e];if(t!=0)return t}if(`kind`in t){if(t.kind==`message`)return L(e,t.parent??t.file);let n=ra[t.edition];if(!n)throw Error(`feature default for edition ${t.edition} not found`);return n[e]}return L(e,t.parent)}function R(e,t){if(!e)throw Error(t)}function ga(e){return Object.assign(Object.create({visibility:0}),{$typeName:`google.protobuf.DescriptorProto`,name:e.name,field:e.field?.map(_a)??[],extension:[],nestedType:e.nestedType?.map(ga)??[],enumType:e.enumType?.map(eo)??[],extensionRange:e.extensionRange?.map(e=>Object.assign({$typeName:`google.protobuf.DescriptorProto.ExtensionRange`},e))??[],oneofDecl:[],reservedRange:[],reservedName:[]})}function _a(e){var t;return Object.assign(Object.create({label:1,typeName:``,extendee:``,defaultValue:``,oneofIndex:0,jsonName:``,proto3Optional:!1}),Object.assign(Object.assign({$typeName:`google.protobuf.FieldDescriptorProto`},e),{options:e.options?(t=e.options,Object.assign(Object.create({ctype:0,packed:!1,jstype:0,lazy:!1,unverifiedLazy:!1,deprecated:!1,weak:!1,debugRedact:!1,retention:0}),Object.assign(Object.assign({$typeName:`google.protobuf.FieldOptions`},t),{targets:t.targets??[],editionDefaults:t.editionDefaults?.map(e=>Object.assign({$typeName:`google.protobuf.FieldOptions.EditionDefault`},e))??[],uninterpretedOption:[]}))):void 0}))}function eo(e){return Object.assign(Object.create({visibility:0}),{$typeName:`google.protobuf.EnumDescriptorProto`,name:e.name,reservedName:[],reservedRange:[],value:e.value.map(e=>Object.assign({$typeName:`google.protobuf.EnumValueDescriptorProto`},e))})}function e(e,t,...n){return n.reduce((e,t)=>e.nestedMessages[t],e.messages[t])}var t=function(e){let t=Object.assign(Object.create({syntax:``,edition:0}),Object.assign(Object.assign({$typeName:`google.protobuf.FileDescriptorProto`,dependency:[],publicDependency:[],weakDependency:[],optionDependency:[],service:[],extension:[]},e),{messageType:e.messageType.map(ga),enumType:e.enumType.map(eo)}));return t.messageType.forEach(hr),ni(t,()=>void 0).getFile(t.name)}({name:`google/protobuf/descriptor.proto`,package:`google.protobuf`,messageType:[{name:`FileDescriptorSet`,field:[{name:`file`,number:1,type:11,label:3,typeName:`.google.protobuf.FileDescriptorProto`}],extensionRange:[{start:536e6,end:536000001}]},{name:`FileDescriptorProto`,field:[{name:`name`,number:1,type:9,label:1},{name:`package`,number:2,type:9,label:1},{name:`dependency`,number:3,type:9,label:3},{name:`public_dependency`,number:10,type:5,label:3},{name:`weak_dependency`,number:11,type:5,label:3},{name:`option_dependency`,number:15,type:9,label:3},{name:`message_type`,number:4,type:11,label:3,typeName:`.google.protobuf.DescriptorProto`},{name:`enum_type`,number:5,type:11,label:3,typeName:`.google.protobuf.EnumDescriptorProto`},{name:`service`,number:6,type:11,label:3,typeName:`.google.protobuf.ServiceDescriptorProto`},{name:`extension`,number:7,type:11,label:3,typeName:`.google.protobuf.FieldDescriptorProto`},{name:`options`,number:8,type:11,label:1,typeName:`.google.protobuf.FileOptions`},{name:`source_code_info`,number:9,type:11,label:1,typeName:`.google.protobuf.SourceCodeInfo`},{name:`syntax`,number:12,type:9,label:1},{name:`edition`,number:14,type:14,label:1,typeName:`.google.protobuf.Edition`}]},{name:`DescriptorProto`,field:[{name:`name`,number:1,type:9,label:1},{name:`field`,number:2,type:11,label:3,typeName:`.google.protobuf.FieldDescriptorProto`},{name:`extension`,number:6,type:11,label:3,typeName:`.google.protobuf.FieldDescriptorProto`},{name:`nested_type`,number:3,type:11,label:3,typeName:`.google.protobuf.DescriptorProto`},{name:`enum_type`,number:4,type:11,label:3,typeName:`.google.protobuf.EnumDescriptorProto`},{name:`extension_range`,number:5,type:11,label:3,typeName:`.google.protobuf.DescriptorProto.ExtensionRange`},{name:`oneof_decl`,number:8,type:11,label:3,typeName:`.google.protobuf.OneofDescriptorProto`},{name:`options`,number:7,type:11,label:1,typeName:`.google.protobuf.MessageOptions`},{name:`reserved_range`,number:9,type:11,label:3,typeName:`.google.protobuf.DescriptorProto.ReservedRange`},{name:`reserved_name`,number:10,type:9,label:3},{name:`visibility`,number:11,type:14,label:1,typeName:`.google.protobuf.SymbolVisibility`}],nestedType:[{name:`ExtensionRange`,field:[{name:`start`,number:1,type:5,label:1},{name:`end`,number:2,type:5,label:1},{name:`options`,number:3,type:11,label:1,typeName:`.google.protobuf.ExtensionRangeOptions`}]},{name:`ReservedRange`,field:[{name:`start`,number:1,type:5,label:1},{name:`end`,number:2,type:5,label:1}]}]},{name:`ExtensionRangeOptions`,field:[{name:`uninterpreted_option`,number:999,type:11,label:3,typeName:`.google.protobuf.UninterpretedOption`},{name:`declaration`,number:2,type:11,label:3,typeName:`.google.protobuf.ExtensionRangeOptions.Declaration`,options:{retention:2}},{name:`features`,number:50,type:11,label:1,typeName:`.google.protobuf.FeatureSet`},{name:`verification`,number:3,type:14,label:1,typeName:`.google.protobuf.ExtensionRangeOptions.VerificationState`,defaultValue:`UNVERIFIED`,options:{retention:2}}],nestedType:[{name:`Declaration`,field:[{name:`number`,number:1,type:5,label:1},{name:`full_name`,number:2,type:9,label:1},{name:`type`,number:3,type:9,label:1},{name:`reserved`,number:5,type:8,label:1},{name:`repeated`,number:6,type:8,label:1}]}],enumType:[{name:`VerificationState`,value:[{name:`DECLARATION`,number:0},{name:`UNVERIFIED`,number:1}]}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`FieldDescriptorProto`,field:[{name:`name`,number:1,type:9,label:1},{name:`number`,number:3,type:5,label:1},{name:`label`,number:4,type:14,label:1,typeName:`.google.protobuf.FieldDescriptorProto.Label`},{name:`type`,number:5,type:14,label:1,typeName:`.google.protobuf.FieldDescriptorProto.Type`},{name:`type_name`,number:6,type:9,label:1},{name:`extendee`,number:2,type:9,label:1},{name:`default_value`,number:7,type:9,label:1},{name:`oneof_index`,number:9,type:5,label:1},{name:`json_name`,number:10,type:9,label:1},{name:`options`,number:8,type:11,label:1,typeName:`.google.protobuf.FieldOptions`},{name:`proto3_optional`,number:17,type:8,label:1}],enumType:[{name:`Type`,value:[{name:`TYPE_DOUBLE`,number:1},{name:`TYPE_FLOAT`,number:2},{name:`TYPE_INT64`,number:3},{name:`TYPE_UINT64`,number:4},{name:`TYPE_INT32`,number:5},{name:`TYPE_FIXED64`,number:6},{name:`TYPE_FIXED32`,number:7},{name:`TYPE_BOOL`,number:8},{name:`TYPE_STRING`,number:9},{name:`TYPE_GROUP`,number:10},{name:`TYPE_MESSAGE`,number:11},{name:`TYPE_BYTES`,number:12},{name:`TYPE_UINT32`,number:13},{name:`TYPE_ENUM`,number:14},{name:`TYPE_SFIXED32`,number:15},{name:`TYPE_SFIXED64`,number:16},{name:`TYPE_SINT32`,number:17},{name:`TYPE_SINT64`,number:18}]},{name:`Label`,value:[{name:`LABEL_OPTIONAL`,number:1},{name:`LABEL_REPEATED`,number:3},{name:`LABEL_REQUIRED`,number:2}]}]},{name:`OneofDescriptorProto`,field:[{name:`name`,number:1,type:9,label:1},{name:`options`,number:2,type:11,label:1,typeName:`.google.protobuf.OneofOptions`}]},{name:`EnumDescriptorProto`,field:[{name:`name`,number:1,type:9,label:1},{name:`value`,number:2,type:11,label:3,typeName:`.google.protobuf.EnumValueDescriptorProto`},{name:`options`,number:3,type:11,label:1,typeName:`.google.protobuf.EnumOptions`},{name:`reserved_range`,number:4,type:11,label:3,typeName:`.google.protobuf.EnumDescriptorProto.EnumReservedRange`},{name:`reserved_name`,number:5,type:9,label:3},{name:`visibility`,number:6,type:14,label:1,typeName:`.google.protobuf.SymbolVisibility`}],nestedType:[{name:`EnumReservedRange`,field:[{name:`start`,number:1,type:5,label:1},{name:`end`,number:2,type:5,label:1}]}]},{name:`EnumValueDescriptorProto`,field:[{name:`name`,number:1,type:9,label:1},{name:`number`,number:2,type:5,label:1},{name:`options`,number:3,type:11,label:1,typeName:`.google.protobuf.EnumValueOptions`}]},{name:`ServiceDescriptorProto`,field:[{name:`name`,number:1,type:9,label:1},{name:`method`,number:2,type:11,label:3,typeName:`.google.protobuf.MethodDescriptorProto`},{name:`options`,number:3,type:11,label:1,typeName:`.google.protobuf.ServiceOptions`}]},{name:`MethodDescriptorProto`,field:[{name:`name`,number:1,type:9,label:1},{name:`input_type`,number:2,type:9,label:1},{name:`output_type`,number:3,type:9,label:1},{name:`options`,number:4,type:11,label:1,typeName:`.google.protobuf.MethodOptions`},{name:`client_streaming`,number:5,type:8,label:1,defaultValue:`false`},{name:`server_streaming`,number:6,type:8,label:1,defaultValue:`false`}]},{name:`FileOptions`,field:[{name:`java_package`,number:1,type:9,label:1},{name:`java_outer_classname`,number:8,type:9,label:1},{name:`java_multiple_files`,number:10,type:8,label:1,defaultValue:`false`,options:{}},{name:`java_generate_equals_and_hash`,number:20,type:8,label:1,options:{deprecated:!0}},{name:`java_string_check_utf8`,number:27,type:8,label:1,defaultValue:`false`},{name:`optimize_for`,number:9,type:14,label:1,typeName:`.google.protobuf.FileOptions.OptimizeMode`,defaultValue:`SPEED`},{name:`go_package`,number:11,type:9,label:1},{name:`cc_generic_services`,number:16,type:8,label:1,defaultValue:`false`},{name:`java_generic_services`,number:17,type:8,label:1,defaultValue:`false`},{name:`py_generic_services`,number:18,type:8,label:1,defaultValue:`false`},{name:`deprecated`,number:23,type:8,label:1,defaultValue:`false`},{name:`cc_enable_arenas`,number:31,type:8,label:1,defaultValue:`true`,options:{}},{name:`objc_class_prefix`,number:36,type:9,label:1},{name:`csharp_namespace`,number:37,type:9,label:1},{name:`swift_prefix`,number:39,type:9,label:1},{name:`php_class_prefix`,number:40,type:9,label:1},{name:`php_namespace`,number:41,type:9,label:1},{name:`php_metadata_namespace`,number:44,type:9,label:1},{name:`ruby_package`,number:45,type:9,label:1},{name:`features`,number:50,type:11,label:1,typeName:`.google.protobuf.FeatureSet`},{name:`uninterpreted_option`,number:999,type:11,label:3,typeName:`.google.protobuf.UninterpretedOption`}],enumType:[{name:`OptimizeMode`,value:[{name:`SPEED`,number:1},{name:`CODE_SIZE`,number:2},{name:`LITE_RUNTIME`,number:3}]}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`MessageOptions`,field:[{name:`message_set_wire_format`,number:1,type:8,label:1,defaultValue:`false`},{name:`no_standard_descriptor_accessor`,number:2,type:8,label:1,defaultValue:`false`},{name:`deprecated`,number:3,type:8,label:1,defaultValue:`false`},{name:`map_entry`,number:7,type:8,label:1},{name:`deprecated_legacy_json_field_conflicts`,number:11,type:8,label:1,options:{deprecated:!0}},{name:`features`,number:12,type:11,label:1,typeName:`.google.protobuf.FeatureSet`},{name:`uninterpreted_option`,number:999,type:11,label:3,typeName:`.google.protobuf.UninterpretedOption`}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`FieldOptions`,field:[{name:`ctype`,number:1,type:14,label:1,typeName:`.google.protobuf.FieldOptions.CType`,defaultValue:`STRING`},{name:`packed`,number:2,type:8,label:1},{name:`jstype`,number:6,type:14,label:1,typeName:`.google.protobuf.FieldOptions.JSType`,defaultValue:`JS_NORMAL`},{name:`lazy`,number:5,type:8,label:1,defaultValue:`false`},{name:`unverified_lazy`,number:15,type:8,label:1,defaultValue:`false`},{name:`deprecated`,number:3,type:8,label:1,defaultValue:`false`},{name:`weak`,number:10,type:8,label:1,defaultValue:`false`,options:{deprecated:!0}},{name:`debug_redact`,number:16,type:8,label:1,defaultValue:`false`},{name:`retention`,number:17,type:14,label:1,typeName:`.google.protobuf.FieldOptions.OptionRetention`},{name:`targets`,number:19,type:14,label:3,typeName:`.google.protobuf.FieldOptions.OptionTargetType`},{name:`edition_defaults`,number:20,type:11,label:3,typeName:`.google.protobuf.FieldOptions.EditionDefault`},{name:`features`,number:21,type:11,label:1,typeName:`.google.protobuf.FeatureSet`},{name:`feature_support`,number:22,type:11,label:1,typeName:`.google.protobuf.FieldOptions.FeatureSupport`},{name:`uninterpreted_option`,number:999,type:11,label:3,typeName:`.google.protobuf.UninterpretedOption`}],nestedType:[{name:`EditionDefault`,field:[{name:`edition`,number:3,type:14,label:1,typeName:`.google.protobuf.Edition`},{name:`value`,number:2,type:9,label:1}]},{name:`FeatureSupport`,field:[{name:`edition_introduced`,number:1,type:14,label:1,typeName:`.google.protobuf.Edition`},{name:`edition_deprecated`,number:2,type:14,label:1,typeName:`.google.protobuf.Edition`},{name:`deprecation_warning`,number:3,type:9,label:1},{name:`edition_removed`,number:4,type:14,label:1,typeName:`.google.protobuf.Edition`},{name:`removal_error`,number:5,type:9,label:1}]}],enumType:[{name:`CType`,value:[{name:`STRING`,number:0},{name:`CORD`,number:1},{name:`STRING_PIECE`,number:2}]},{name:`JSType`,value:[{name:`JS_NORMAL`,number:0},{name:`JS_STRING`,number:1},{name:`JS_NUMBER`,number:2}]},{name:`OptionRetention`,value:[{name:`RETENTION_UNKNOWN`,number:0},{name:`RETENTION_RUNTIME`,number:1},{name:`RETENTION_SOURCE`,number:2}]},{name:`OptionTargetType`,value:[{name:`TARGET_TYPE_UNKNOWN`,number:0},{name:`TARGET_TYPE_FILE`,number:1},{name:`TARGET_TYPE_EXTENSION_RANGE`,number:2},{name:`TARGET_TYPE_MESSAGE`,number:3},{name:`TARGET_TYPE_FIELD`,number:4},{name:`TARGET_TYPE_ONEOF`,number:5},{name:`TARGET_TYPE_ENUM`,number:6},{name:`TARGET_TYPE_ENUM_ENTRY`,number:7},{name:`TARGET_TYPE_SERVICE`,number:8},{name:`TARGET_TYPE_METHOD`,number:9}]}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`OneofOptions`,field:[{name:`features`,number:1,type:11,label:1,typeName:`.google.protobuf.FeatureSet`},{name:`uninterpreted_option`,number:999,type:11,label:3,typeName:`.google.protobuf.UninterpretedOption`}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`EnumOptions`,field:[{name:`allow_alias`,number:2,type:8,label:1},{name:`deprecated`,number:3,type:8,label:1,defaultValue:`false`},{name:`deprecated_legacy_json_field_conflicts`,number:6,type:8,label:1,options:{deprecated:!0}},{name:`features`,number:7,type:11,label:1,typeName:`.google.protobuf.FeatureSet`},{name:`uninterpreted_option`,number:999,type:11,label:3,typeName:`.google.protobuf.UninterpretedOption`}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`EnumValueOptions`,field:[{name:`deprecated`,number:1,type:8,label:1,defaultValue:`false`},{name:`features`,number:2,type:11,label:1,typeName:`.google.protobuf.FeatureSet`},{name:`debug_redact`,number:3,type:8,label:1,defaultValue:`false`},{name:`feature_support`,number:4,type:11,label:1,typeName:`.google.protobuf.FieldOptions.FeatureSupport`},{name:`uninterpreted_option`,number:999,type:11,label:3,typeName:`.google.protobuf.UninterpretedOption`}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`ServiceOptions`,field:[{name:`features`,number:34,type:11,label:1,typeName:`.google.protobuf.FeatureSet`},{name:`deprecated`,number:33,type:8,label:1,defaultValue:`false`},{name:`uninterpreted_option`,number:999,type:11,label:3,typeName:`.google.protobuf.UninterpretedOption`}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`MethodOptions`,field:[{name:`deprecated`,number:33,type:8,label:1,defaultValue:`false`},{name:`idempotency_level`,number:34,type:14,label:1,typeName:`.google.protobuf.MethodOptions.IdempotencyLevel`,defaultValue:`IDEMPOTENCY_UNKNOWN`},{name:`features`,number:35,type:11,label:1,typeName:`.google.protobuf.FeatureSet`},{name:`uninterpreted_option`,number:999,type:11,label:3,typeName:`.google.protobuf.UninterpretedOption`}],enumType:[{name:`IdempotencyLevel`,value:[{name:`IDEMPOTENCY_UNKNOWN`,number:0},{name:`NO_SIDE_EFFECTS`,number:1},{name:`IDEMPOTENT`,number:2}]}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`UninterpretedOption`,field:[{name:`name`,number:2,type:11,label:3,typeName:`.google.protobuf.UninterpretedOption.NamePart`},{name:`identifier_value`,number:3,type:9,label:1},{name:`positive_int_value`,number:4,type:4,label:1},{name:`negative_int_value`,number:5,type:3,label:1},{name:`double_value`,number:6,type:1,label:1},{name:`string_value`,number:7,type:12,label:1},{name:`aggregate_value`,number:8,type:9,label:1}],nestedType:[{name:`NamePart`,field:[{name:`name_part`,number:1,type:9,label:2},{name:`is_extension`,number:2,type:8,label:2}]}]},{name:`FeatureSet`,field:[{name:`field_presence`,number:1,type:14,label:1,typeName:`.google.protobuf.FeatureSet.FieldPresence`,options:{retention:1,targets:[4,1],editionDefaults:[{value:`EXPLICIT`,edition:900},{value:`IMPLICIT`,edition:999},{value:`EXPLICIT`,edition:1e3}]}},{name:`enum_type`,number:2,type:14,label:1,typeName:`.google.protobuf.FeatureSet.EnumType`,options:{retention:1,targets:[6,1],editionDefaults:[{value:`CLOSED`,edition:900},{value:`OPEN`,edition:999}]}},{name:`repeated_field_encoding`,number:3,type:14,label:1,typeName:`.google.protobuf.FeatureSet.RepeatedFieldEncoding`,options:{retention:1,targets:[4,1],editionDefaults:[{value:`EXPANDED`,edition:900},{value:`PACKED`,edition:999}]}},{name:`utf8_validation`,number:4,type:14,label:1,typeName:`.google.protobuf.FeatureSet.Utf8Validation`,options:{retention:1,targets:[4,1],editionDefaults:[{value:`NONE`,edition:900},{value:`VERIFY`,edition:999}]}},{name:`message_encoding`,number:5,type:14,label:1,typeName:`.google.protobuf.FeatureSet.MessageEncoding`,options:{retention:1,targets:[4,1],editionDefaults:[{value:`LENGTH_PREFIXED`,edition:900}]}},{name:`json_format`,number:6,type:14,label:1,typeName:`.google.protobuf.FeatureSet.JsonFormat`,options:{retention:1,targets:[3,6,1],editionDefaults:[{value:`LEGACY_BEST_EFFORT`,edition:900},{value:`ALLOW`,edition:999}]}},{name:`enforce_naming_style`,number:7,type:14,label:1,typeName:`.google.protobuf.FeatureSet.EnforceNamingStyle`,options:{retention:2,targets:[1,2,3,4,5,6,7,8,9],editionDefaults:[{value:`STYLE_LEGACY`,edition:900},{value:`STYLE2024`,edition:1001},{value:`STYLE2026`,edition:1002}]}},{name:`default_symbol_visibility`,number:8,type:14,label:1,typeName:`.google.protobuf.FeatureSet.VisibilityFeature.DefaultSymbolVisibility`,options:{retention:2,targets:[1],editionDefaults:[{value:`EXPORT_ALL`,edition:900},{value:`EXPORT_TOP_LEVEL`,edition:1001},{value:`STRICT`,edition:1002}]}},{name:`enforce_proto_limits`,number:9,type:14,label:1,typeName:`.google.protobuf.FeatureSet.ProtoLimitsFeature.EnforceProtoLimits`,options:{retention:2,targets:[6,3,4,5],editionDefaults:[{value:`LEGACY_NO_EXPLICIT_LIMITS`,edition:900},{value:`PROTO_LIMITS2026`,edition:1002}]}}],nestedType:[{name:`VisibilityFeature`,enumType:[{name:`DefaultSymbolVisibility`,value:[{name:`DEFAULT_SYMBOL_VISIBILITY_UNKNOWN`,number:0},{name:`EXPORT_ALL`,number:1},{name:`EXPORT_TOP_LEVEL`,number:2},{name:`LOCAL_ALL`,number:3},{name:`STRICT`,number:4}]}]},{name:`ProtoLimitsFeature`,enumType:[{name:`EnforceProtoLimits`,value:[{name:`PROTO_LIMITS_UNKNOWN`,number:0},{name:`LEGACY_NO_EXPLICIT_LIMITS`,number:1},{name:`PROTO_LIMITS2026`,number:2}]}]}],enumType:[{name:`FieldPresence`,value:[{name:`FIELD_PRESENCE_UNKNOWN`,number:0},{name:`EXPLICIT`,number:1},{name:`IMPLICIT`,number:2},{name:`LEGACY_REQUIRED`,number:3}]},{name:`EnumType`,value:[{name:`ENUM_TYPE_UNKNOWN`,number:0},{name:`OPEN`,number:1},{name:`CLOSED`,number:2}]},{name:`RepeatedFieldEncoding`,value:[{name:`REPEATED_FIELD_ENCODING_UNKNOWN`,number:0},{name:`PACKED`,number:1},{name:`EXPANDED`,number:2}]},{name:`Utf8Validation`,value:[{name:`UTF8_VALIDATION_UNKNOWN`,number:0},{name:`VERIFY`,number:2},{name:`NONE`,number:3}]},{name:`MessageEncoding`,value:[{name:`MESSAGE_ENCODING_UNKNOWN`,number:0},{name:`LENGTH_PREFIXED`,number:1},{name:`DELIMITED`,number:2}]},{name:`JsonFormat`,value:[{name:`JSON_FORMAT_UNKNOWN`,number:0},{name:`ALLOW`,number:1},{name:`LEGACY_BEST_EFFORT`,number:2}]},{name:`EnforceNamingStyle`,value:[{name:`ENFORCE_NAMING_STYLE_UNKNOWN`,number:0},{name:`STYLE2024`,number:1},{name:`STYLE_LEGACY`,number:2},{name:`STYLE2026`,number:3}]}],extensionRange:[{start:1e3,end:9995},{start:9995,end:1e4},{start:1e4,end:10001}]},{name:`FeatureSetDefaults`,field:[{name:`defaults`,number:1,type:11,label:3,typeName:`.google.protobuf.FeatureSetDefaults.FeatureSetEditionDefault`},{name:`minimum_edition`,number:4,type:14,label:1,typeName:`.google.protobuf.Edition`},{name:`maximum_edition`,number:5,type:14,label:1,typeName:`.google.protobuf.Edition`}],nestedType:[{name:`FeatureSetEditionDefault`,field:[{name:`edition`,number:3,type:14,label:1,typeName:`.google.protobuf.Edition`},{name:`overridable_features`,number:4,type:11,label:1,typeName:`.google.protobuf.FeatureSet`},{name:`fixed_features`,number:5,type:11,label:1,typeName:`.google.protobuf.FeatureSet`}]}]},{name:`SourceCodeInfo`,field:[{name:`location`,number:1,type:11,label:3,typeName:`.google.protobuf.SourceCodeInfo.Location`}],nestedType:[{name:`Location`,field:[{name:`path`,number:1,type:5,label:3,options:{packed:!0}},{name:`span`,number:2,type:5,label:3,options:{packed:!0}},{name:`leading_comments`,number:3,type:9,label:1},{name:`trailing_comments`,number:4,type:9,label:1},{name:`leading_detached_comments`,number:6,type:9,label:3}]}],extensionRange:[{start:536e6,end:536000001}]},{name:`GeneratedCodeInfo`,field:[{name:`annotation`,number:1,type:11,label:3,typeName:`.google.protobuf.GeneratedCodeInfo.Annotation`}],nestedType:[{name:`Annotation`,field:[{name:`path`,number:1,type:5,label:3,options:{packed:!0}},{name:`source_file`,number:2,type:9,label:1},{name:`begin`,number:3,type:5,label:1},{name:`end`,number:4,type:5,label:1},{name:`semantic`,number:5,type:14,label:1,typeName:`.google.protobuf.GeneratedCodeInfo.Annotation.Semantic`}],enumType:[{name:`Semantic`,value:[{name:`NONE`,number:0},{name:`SET`,number:1},{name:`ALIAS`,number:2}]}]}]}],enumType:[{name:`Edition`,value:[{name:`EDITION_UNKNOWN`,number:0},{name:`EDITION_LEGACY`,number:900},{name:`EDITION_PROTO2`,number:998},{name:`EDITION_PROTO3`,number:999},{name:`EDITION_2023`,number:1e3},{name:`EDITION_2024`,number:1001},{name:`EDITION_2026`,number:1002},{name:`EDITION_UNSTABLE`,number:9999},{name:`EDITION_1_TEST_ONLY`,number:1},{name:`EDITION_2_TEST_ONLY`,number:2},{name:`EDITION_99997_TEST_ONLY`,number:99997},{name:`EDITION_99998_TEST_ONLY`,number:99998},{name:`EDITION_99999_TEST_ONLY`,number:99999},{name:`EDITION_MAX`,number:0x7fffffff}]},{name:`SymbolVisibility`,value:[{name:`VISIBILITY_UNSET`,number:0},{name:`VISIBILITY_LOCAL`,number:1},{name:`VISIBILITY_EXPORT`,number:2}]}]}),no=e(t,1),ro;{let e=ro||={};e[e.DECLARATION=0]=`DECLARATION`,e[e.UNVERIFIED=1]=`UNVERIFIED`}var io;{let e=io||={};e[e.DOUBLE=1]=`DOUBLE`,e[e.FLOAT=2]=`FLOAT`,e[e.INT64=3]=`INT64`,e[e.UINT64=4]=`UINT64`,e[e.INT32=5]=`INT32`,e[e.FIXED64=6]=`FIXED64`,e[e.FIXED32=7]=`FIXED32`,e[e.BOOL=8]=`BOOL`,e[e.STRING=9]=`STRING`,e[e.GROUP=10]=`GROUP`,e[e.MESSAGE=11]=`MESSAGE`,e[e.BYTES=12]=`BYTES`,e[e.UINT32=13]=`UINT32`,e[e.ENUM=14]=`ENUM`,e[e.SFIXED32=15]=`SFIXED32`,e[e.SFIXED64=16]=`SFIXED64`,e[e.SINT32=17]=`SINT32`,e[e.SINT64=18]=`SINT64`}var ao;{let e=ao||={};e[e.OPTIONAL=1]=`OPTIONAL`,e[e.REPEATED=3]=`REPEATED`,e[e.REQUIRED=2]=`REQUIRED`}var oo;{let e=oo||={};e[e.SPEED=1]=`SPEED`,e[e.CODE_SIZE=2]=`CODE_SIZE`,e[e.LITE_RUNTIME=3]=`LITE_RUNTIME`}var so;{let e=so||={};e[e.STRING=0]=`STRING`,e[e.CORD=1]=`CORD`,e[e.STRING_PIECE=2]=`STRING_PIECE`}var co;{let e=co||={};e[e.JS_NORMAL=0]=`JS_NORMAL`,e[e.JS_STRING=1]=`JS_STRING`,e[e.JS_NUMBER=2]=`JS_NUMBER`}var lo;{let e=lo||={};e[e.RETENTION_UNKNOWN=0]=`RETENTION_UNKNOWN`,e[e.RETENTION_RUNTIME=1]=`RETENTION_RUNTIME`,e[e.RETENTION_SOURCE=2]=`RETENTION_SOURCE`}var uo;{let e=uo||={};e[e.TARGET_TYPE_UNKNOWN=0]=`TARGET_TYPE_UNKNOWN`,e[e.TARGET_TYPE_FILE=1]=`TARGET_TYPE_FILE`,e[e.TARGET_TYPE_EXTENSION_RANGE=2]=`TARGET_TYPE_EXTENSION_RANGE`,e[e.TARGET_TYPE_MESSAGE=3]=`TARGET_TYPE_MESSAGE`,e[e.TARGET_TYPE_FIELD=4]=`TARGET_TYPE_FIELD`,e[e.TARGET_TYPE_ONEOF=5]=`TARGET_TYPE_ONEOF`,e[e.TARGET_TYPE_ENUM=6]=`TARGET_TYPE_ENUM`,e[e.TARGET_TYPE_ENUM_ENTRY=7]=`TARGET_TYPE_ENUM_ENTRY`,e[e.TARGET_TYPE_SERVICE=8]=`TARGET_TYPE_SERVICE`,e[e.TARGET_TYPE_METHOD=9]=`TARGET_TYPE_METHOD`}var fo;{let e=fo||={};e[e.IDEMPOTENCY_UNKNOWN=0]=`IDEMPOTENCY_UNKNOWN`,e[e.NO_SIDE_EFFECTS=1]=`NO_SIDE_EFFECTS`,e[e.IDEMPOTENT=2]=`IDEMPOTENT`}var po;{let e=po||={};e[e.DEFAULT_SYMBOL_VISIBILITY_UNKNOWN=0]=`DEFAULT_SYMBOL_VISIBILITY_UNKNOWN`,e[e.EXPORT_ALL=1]=`EXPORT_ALL`,e[e.EXPORT_TOP_LEVEL=2]=`EXPORT_TOP_LEVEL`,e[e.LOCAL_ALL=3]=`LOCAL_ALL`,e[e.STRICT=4]=`STRICT`}var mo;{let e=mo||={};e[e.PROTO_LIMITS_UNKNOWN=0]=`PROTO_LIMITS_UNKNOWN`,e[e.LEGACY_NO_EXPLICIT_LIMITS=1]=`LEGACY_NO_EXPLICIT_LIMITS`,e[e.PROTO_LIMITS2026=2]=`PROTO_LIMITS2026`}var ho;{let e=ho||={};e[e.FIELD_PRESENCE_UNKNOWN=0]=`FIELD_PRESENCE_UNKNOWN`,e[e.EXPLICIT=1]=`EXPLICIT`,e[e.IMPLICIT=2]=`IMPLICIT`,e[e.LEGACY_REQUIRED=3]=`LEGACY_REQUIRED`}var go;{let e=go||={};e[e.ENUM_TYPE_UNKNOWN=0]=`ENUM_TYPE_UNKNOWN`,e[e.OPEN=1]=`OPEN`,e[e.CLOSED=2]=`CLOSED`}var _o;{let e=_o||={};e[e.REPEATED_FIELD_ENCODING_UNKNOWN=0]=`REPEATED_FIELD_ENCODING_UNKNOWN`,e[e.PACKED=1]=`PACKED`,e[e.EXPANDED=2]=`EXPANDED`}var es;{let e=es||={};e[e.UTF8_VALIDATION_UNKNOWN=0]=`UTF8_VALIDATION_UNKNOWN`,e[e.VERIFY=2]=`VERIFY`,e[e.NONE=3]=`NONE`}var ts;{let e=ts||={};e[e.MESSAGE_ENCODING_UNKNOWN=0]=`MESSAGE_ENCODING_UNKNOWN`,e[e.LENGTH_PREFIXED=1]=`LENGTH_PREFIXED`,e[e.DELIMITED=2]=`DELIMITED`}var ns;{let e=ns||={};e[e.JSON_FORMAT_UNKNOWN=0]=`JSON_FORMAT_UNKNOWN`,e[e.ALLOW=1]=`ALLOW`,e[e.LEGACY_BEST_EFFORT=2]=`LEGACY_BEST_EFFORT`}var rs;{let e=rs||={};e[e.ENFORCE_NAMING_STYLE_UNKNOWN=0]=`ENFORCE_NAMING_STYLE_UNKNOWN`,e[e.STYLE2024=1]=`STYLE2024`,e[e.STYLE_LEGACY=2]=`STYLE_LEGACY`,e[e.STYLE2026=3]=`STYLE2026`}var is;{let e=is||={};e[e.NONE=0]=`NONE`,e[e.SET=1]=`SET`,e[e.ALIAS=2]=`ALIAS`}var as;{let e=as||={};e[e.EDITION_UNKNOWN=0]=`EDITION_UNKNOWN`,e[e.EDITION_LEGACY=900]=`EDITION_LEGACY`,e[e.EDITION_PROTO2=998]=`EDITION_PROTO2`,e[e.EDITION_PROTO3=999]=`EDITION_PROTO3`,e[e.EDITION_2023=1e3]=`EDITION_2023`,e[e.EDITION_2024=1001]=`EDITION_2024`,e[e.EDITION_2026=1002]=`EDITION_2026`,e[e.EDITION_UNSTABLE=9999]=`EDITION_UNSTABLE`,e[e.EDITION_1_TEST_ONLY=1]=`EDITION_1_TEST_ONLY`,e[e.EDITION_2_TEST_ONLY=2]=`EDITION_2_TEST_ONLY`,e[e.EDITION_99997_TEST_ONLY=99997]=`EDITION_99997_TEST_ONLY`,e[e.EDITION_99998_TEST_ONLY=99998]=`EDITION_99998_TEST_ONLY`,e[e.EDITION_99999_TEST_ONLY=99999]=`EDITION_99999_TEST_ONLY`,e[e.EDITION_MAX=0x7fffffff]=`EDITION_MAX`}var os;{let e=os||={};e[e.VISIBILITY_UNSET=0]=`VISIBILITY_UNSET`,e[e.VISIBILITY_LOCAL=1]=`VISIBILITY_LOCAL`,e[e.VISIBILITY_EXPORT=2]=`VISIBILITY_EXPORT`}function ss(e){return Object.assign(Object.assign({readUnknownFields:!0,recursionLimit:100},e),{depth:0})}function B(e,t,n){let r=b(e);return ls(e).read(r,new T(t),ss(n),t.byteLength),r}var cs=new WeakMap;function ls(e){let t=cs.get(e);return t===void 0&&(t=function(e){let t=String(e),n=new Map,r={read:function(e,t){return(n,r,i,a)=>{if(++i.depth>i.recursionLimit)throw Error(`cannot decode ${e} from binary: maximum recursion depth of ${i.recursionLimit} reached`);let o=r.pos+a,s=n.$unknown??[];for(;r.pos<o;){let[e,a]=r.tag(),o=t.get(e);if(o===void 0){let t=r.skip(a,e,i.recursionLimit-i.depth);i.readUnknownFields&&s.push({no:e,wireType:a,data:t})}else o(n,r,i,a)}s.length>0&&(n.$unknown=s),i.depth--}}(t,n),readGroup:function(e,t){return(n,r,i,a)=>{if(++i.depth>i.recursionLimit)throw Error(`cannot decode ${e} from binary: maximum recursion depth of ${i.recursionLimit} reached`);let o,s,c=n.$unknown??[];for(;r.pos<r.len&&([o,s]=r.tag(),s!=C.EndGroup);){let e=t.get(o);if(e===void 0){let e=r.skip(s,o,i.recursionLimit-i.depth);i.readUnknownFields&&c.push({no:o,wireType:s,data:e})}else e(n,r,i,s)}if(s!=C.EndGroup||o!==a)throw Error(`invalid end group tag`);c.length>0&&(n.$unknown=c),i.depth--}}(t,n)};cs.set(e,r);for(let t of e.fields)n.set(t.number,ds(t));return r}(e)),t}function us(e,t,n,r,i){ds(n)(e[h],t,i,r)}function ds(e){switch(e.fieldKind){case`scalar`:return fs(e);case`enum`:return ps(e);case`message`:return ms(e);case`list`:return gs(e);case`map`:return _s(e)}}function fs(e){let t=ec(e.scalar,e.utf8Validation,e.longAsString),n=e.localName;if(e.oneof){let r=e.oneof.localName;return(e,i)=>{e[r]={case:n,value:t(i)}}}return(e,r)=>{e[n]=t(r)}}function ps(e){let t=e.localName,n=e.oneof?.localName;if(e.enum.open)return n===void 0?(e,n)=>{e[t]=n.int32()}:(e,r)=>{e[n]={case:t,value:r.int32()}};let r=e.enum.values,i=e.number;return(e,a,o,s)=>{let c=a.int32();if(r.some(e=>e.number===c))n===void 0?e[t]=c:e[n]={case:t,value:c};else if(o.readUnknownFields){let t=[];{let e=c;if(e>>>0<128)t.push(e);else if(e>=0){for(;e>127;)t.push(e&127|128),e>>>=7;t.push(e)}else{for(let n=0;n<9;n++)t.push(e&127|128),e>>=7;t.push(1)}}let n=e.$unknown??[];n.push({no:i,wireType:s,data:new Uint8Array(t)}),e.$unknown=n}}}function ms(e){let t=e.localName,{toMessage:n,toLocal:r}=k(e),i=hs(e);if(e.oneof){let a=e.oneof.localName;return(e,o,s)=>{let c=e[a],l=n(c.case===t?c.value:void 0);i(l,o,s),e[a]={case:t,value:r(l)}}}return(e,a,o)=>{let s=n(e[t]);i(s,a,o),e[t]=r(s)}}function hs(e){let t=ls(e.message);if(e.delimitedEncoding){let n=e.number;return(e,r,i)=>t.readGroup(e,r,i,n)}return(e,n,r)=>t.read(e,n,r,n.uint32())}function gs(e){let t=e.localName;if(e.listKind==`message`){let{toMessage:n,toLocal:r}=k(e),i=hs(e);return(e,a,o)=>{let s=n(void 0);i(s,a,o),e[t].push(r(s))}}let n=e.listKind==`enum`?V.INT32:e.scalar,r=e.listKind==`scalar`&&e.longAsString,i=ec(n,e.utf8Validation,r),a=n!=V.STRING&&n!=V.BYTES;return(e,n,r,o)=>{let s=e[t];if(o==C.LengthDelimited&&a){let e=n.uint32()+n.pos;for(;n.pos<e;)s.push(i(n))}else s.push(i(n))}}function _s(e){let t=e.localName,n=ec(e.mapKey,e.utf8Validation,!1),r=p(e.mapKey,!1),i,a;switch(e.mapKind){case`scalar`:{let t=e.scalar,n=ec(t,e.utf8Validation,!1);if(i=e=>n(e),t==V.BYTES)a=()=>new Uint8Array;else{let e=p(t,!1);a=()=>e}break}case`enum`:{let t=e.enum.values[0].number;i=e=>e.int32(),a=()=>t;break}case`message`:{let{toMessage:t,toLocal:n}=k(e),r=ls(e.message).read;i=(e,i,a)=>{let o=t(a);return r(o,e,i,e.uint32()),n(o)},a=()=>n(t(void 0))}}return(e,o,s)=>{let c=e[t],l,u,d=o.uint32(),f=o.pos+d;for(;o.pos<f;){let[e,t]=o.tag();switch(e){case 1:l=n(o);break;case 2:u=i(o,s,u);break;default:o.skip(t,e,s.recursionLimit-s.depth)}}l===void 0&&(l=r),u===void 0&&(u=a()),_(c,l,u)}}function ec(e,t,n){switch(e){case V.STRING:return e=>e.string(t);case V.BOOL:return e=>e.bool();case V.DOUBLE:return e=>e.double();case V.FLOAT:return e=>e.float();case V.INT32:return e=>e.int32();case V.INT64:return n?e=>String(e.int64()):e=>e.int64();case V.UINT64:return n?e=>String(e.uint64()):e=>e.uint64();case V.FIXED64:return n?e=>String(e.fixed64()):e=>e.fixed64();case V.BYTES:return e=>e.bytes();case V.FIXED32:return e=>e.fixed32();case V.SFIXED32:return e=>e.sfixed32();case V.SFIXED64:return n?e=>String(e.sfixed64()):e=>e.sfixed64();case V.SINT64:return n?e=>String(e.sint64()):e=>e.sint64();case V.UINT32:return e=>e.uint32();case V.SINT32:return e=>e.sint32()}}function n(e,t){let n=B(no,or(e));return n.messageType.forEach(hr),n.dependency=t?.map(e=>e.proto.name)??[],ni(n,e=>t?.find(t=>t.proto.name===e)).getFile(n.name)}var r=n(btoa(`
google/protobuf/timestamp.protogoogle.protobuf"+
	Timestamp
\x07seconds (\r
nanos (B
com.google.protobufBTimestampProtoPZ2google.golang.org/protobuf/types/known/timestamppbø¢GPBªGoogle.Protobuf.WellKnownTypesbproto3`)),nc=e(r,0);function rc(e){let t=Math.floor(e/1e3);return b(nc,{seconds:d.parse(t),nanos:(e-t*1e3)*1e6})}function ic(e){return Number(e.seconds)*1e3+Math.round(e.nanos/1e6)}var H=n(btoa(`
google/protobuf/duration.protogoogle.protobuf"*
\bDuration
\x07seconds (\r
nanos (B
com.google.protobufB\rDurationProtoPZ1google.golang.org/protobuf/types/known/durationpbø¢GPBªGoogle.Protobuf.WellKnownTypesbproto3`)),ac=n(btoa(`
google/protobuf/any.protogoogle.protobuf"&
Any
\btype_url (	\r
value (\fBv
com.google.protobufB\bAnyProtoPZ,google.golang.org/protobuf/types/known/anypb¢GPBªGoogle.Protobuf.WellKnownTypesbproto3`)),oc=e(ac,0),sc=2,cc=3,lc={writeUnknownFields:!0};function uc(e,t,n){let r=new st;return fc(e)(r,n?Object.assign(Object.assign({},lc),n):lc,t),r.finish()}var dc=new WeakMap;function fc(e){let t=dc.get(e);return t===void 0&&(t=function(e){let t=e.typeName,n=e.fields.concat().sort((e,t)=>e.number-t.number),r=n[0],i=[],a=(e,n,a)=>{if(a.$typeName!==t&&r!==void 0)throw new S(r,`cannot use ${r} with message ${a.$typeName}`,`ForeignFieldError`);for(let t=0;t<i.length;t++)i[t](e,n,a);let o=a.$unknown;if(o!==void 0&&n.writeUnknownFields)for(let t=0;t<o.length;t++){let{no:n,wireType:r,data:i}=o[t];e.tag(n,r).raw(i)}};dc.set(e,a);for(let e of n)i.push(pc(e));return a}(e)),t}function pc(e){switch(e.fieldKind){case`message`:case`scalar`:case`enum`:return mc(e);case`list`:return hc(e);case`map`:return gc(e)}}function mc(e){let t=function(e){switch(e.fieldKind){case`message`:{let{toMessage:t}=k(e),n=el(e);return(e,r,i)=>{n(e,r,t(i))}}case`scalar`:case`enum`:{let t=e.fieldKind==`enum`?V.INT32:e.scalar,n=e.number,r=tl(t),i=_c(t,e.parent.typeName,e.name);return(e,t,a)=>{e.tag(n,r),i(e,a)}}}}(e),n=e.localName;if(e.oneof){let r=e.oneof.localName;return(e,i,a)=>{let o=a[r];o.case===n&&t(e,i,o.value)}}if(e.presence!=sc){let r=e.presence==cc?`cannot encode ${e} to binary: required field not set`:void 0;return(e,i,a)=>{let o=a[n];if(o!==void 0&&Object.prototype.hasOwnProperty.call(a,n))t(e,i,o);else if(r!==void 0)throw Error(r)}}if(e.fieldKind==`enum`){let r=e.enum.values[0].number;return(e,i,a)=>{let o=a[n];o!==r&&t(e,i,o)}}switch(e.scalar){case V.BOOL:return(e,r,i)=>{let a=i[n];a!==!1&&t(e,r,a)};case V.STRING:return(e,r,i)=>{let a=i[n];a!==``&&t(e,r,a)};case V.BYTES:return(e,r,i)=>{let a=i[n];(!(a instanceof Uint8Array)||a.byteLength>0)&&t(e,r,a)};case V.DOUBLE:case V.FLOAT:return(e,r,i)=>{let a=i[n];Object.is(a,0)||t(e,r,a)};default:return(e,r,i)=>{let a=i[n];a!=0&&t(e,r,a)}}}function hc(e){let t=e.localName,n=e.number;switch(e.listKind){case`message`:{let{toMessage:n}=k(e),r=el(e);return(e,i,a)=>{let o=a[t];for(let t=0;t<o.length;t++)r(e,i,n(o[t]))}}case`scalar`:case`enum`:{let r=e.listKind==`enum`?V.INT32:e.scalar,i=_c(r,e.parent.typeName,e.name);if(e.packed)return(e,r,a)=>{let o=a[t];if(o.length!=0){e.tag(n,C.LengthDelimited).fork();for(let t=0;t<o.length;t++)i(e,o[t]);e.join()}};let a=tl(r);return(e,r,o)=>{let s=o[t];for(let t=0;t<s.length;t++)e.tag(n,a),i(e,s[t])}}}}function gc(e){let t=e.localName,n=e.number,r=function(e){let t=tl(e.mapKey),n=_c(e.mapKey,e.parent.typeName,e.name),r=function(e){switch(e){case V.STRING:return e=>e;case V.BOOL:return e=>e===`true`||e!==`false`&&e;case V.UINT64:case V.FIXED64:return e=>{try{return d.uParse(e)}catch{return e}};case V.INT64:case V.SFIXED64:case V.SINT64:return e=>{try{return d.parse(e)}catch{return e}};default:return e=>{let t=Number.parseInt(e);return Number.isFinite(t)?t:e}}}(e.mapKey);return(e,i)=>{e.tag(1,t),n(e,r(i))}}(e);if(e.mapKind==`message`){let{toMessage:i}=k(e),a=fc(e.message);return(e,o,s)=>{let c=s[t],l=Object.keys(c);for(let t=0;t<l.length;t++){let s=l[t];e.tag(n,C.LengthDelimited).fork(),r(e,s),e.tag(2,C.LengthDelimited).fork(),a(e,o,i(c[s])),e.join(),e.join()}}}let i=e.mapKind==`enum`?V.INT32:e.scalar,a=tl(i),o=_c(i,e.parent.typeName,e.name);return(e,i,s)=>{let c=s[t],l=Object.keys(c);for(let t=0;t<l.length;t++){let i=l[t];e.tag(n,C.LengthDelimited).fork(),r(e,i),e.tag(2,a),o(e,c[i]),e.join()}}}function _c(e,t,n){let r=function(e){switch(e){case V.STRING:return(e,t)=>e.string(t);case V.BOOL:return(e,t)=>e.bool(t);case V.DOUBLE:return(e,t)=>e.double(t);case V.FLOAT:return(e,t)=>e.float(t);case V.INT32:return(e,t)=>e.int32(t);case V.INT64:return(e,t)=>e.int64(t);case V.UINT64:return(e,t)=>e.uint64(t);case V.FIXED64:return(e,t)=>e.fixed64(t);case V.BYTES:return(e,t)=>e.bytes(t);case V.FIXED32:return(e,t)=>e.fixed32(t);case V.SFIXED32:return(e,t)=>e.sfixed32(t);case V.SFIXED64:return(e,t)=>e.sfixed64(t);case V.SINT64:return(e,t)=>e.sint64(t);case V.UINT32:return(e,t)=>e.uint32(t);case V.SINT32:return(e,t)=>e.sint32(t)}}(e);return(e,i)=>{try{r(e,i)}catch(e){throw e instanceof Error?Error(`cannot encode field ${t}.${n} to binary: ${e.message}`):e}}}function el(e){let t=e.number,n=fc(e.message);return e.delimitedEncoding?(e,r,i)=>{e.tag(t,C.StartGroup),n(e,r,i),e.tag(t,C.EndGroup)}:(e,r,i)=>{e.tag(t,C.LengthDelimited).fork(),n(e,r,i),e.join()}}function tl(e){switch(e){case V.BYTES:case V.STRING:return C.LengthDelimited;case V.DOUBLE:case V.FIXED64:case V.SFIXED64:return C.Bit64;case V.FIXED32:case V.SFIXED32:case V.FLOAT:return C.Bit32;default:return C.Varint}}function nl(e){let t=e.lastIndexOf(`/`),n=t>=0?e.substring(t+1):e;if(!n.length)throw Error(`invalid type url: ${e}`);return n}var U=n(btoa(`
 google/protobuf/field_mask.protogoogle.protobuf"
	FieldMask\r
paths (	B
com.google.protobufBFieldMaskProtoPZ2google.golang.org/protobuf/types/known/fieldmaskpbø¢GPBªGoogle.Protobuf.WellKnownTypesbproto3`)),rl=n(btoa(`
google/protobuf/struct.protogoogle.protobuf"
Struct3
fields (\v2#.google.protobuf.Struct.FieldsEntryE
\vFieldsEntry\v
key (	%
value (\v2.google.protobuf.Value:8"ê
Value0

null_value (2.google.protobuf.NullValueH\0
\fnumber_value (H\0
\fstring_value (	H\0

bool_value (\bH\0/
\fstruct_value (\v2.google.protobuf.StructH\00

list_value (\v2.google.protobuf.ListValueH\0B
kind"3
	ListValue&
values (\v2.google.protobuf.Value*\x1B
	NullValue

NULL_VALUE\0B
com.google.protobufB\vStructProtoPZ/google.golang.org/protobuf/types/known/structpbø¢GPBªGoogle.Protobuf.WellKnownTypesbproto3`)),il=e(rl,0),al=e(rl,1),ol=e(rl,2),sl;{let e=sl||={};e[e.NULL_VALUE=0]=`NULL_VALUE`}function cl(e,t,n){dl(t,e);let r=function(e,t){if(e===void 0)return[];if(t.fieldKind===`enum`||t.fieldKind===`scalar`){for(let n=e.length-1;n>=0;--n)if(e[n].no==t.number)return[e[n]];return[]}return e.filter(e=>e.no===t.number)}(e.$unknown,t),[i,a,o]=ul(t),s=ss(n);for(let e of r)us(i,new T(e.data),a,e.wireType,s);return o()}function ll(e,t,n){dl(t,e);let r=(e.$unknown??[]).filter(e=>e.no!==t.number),[i,a]=ul(t,n),o=new st;{let e={writeUnknownFields:!0},t=i;pc(a)(o,e,t[h])}let s=new T(o.finish());for(;s.pos<s.len;){let[e,t]=s.tag(),n=s.skip(t,e);r.push({no:e,wireType:t,data:n})}e.$unknown=r}function ul(e,t){let n=e.typeName,r=Object.assign(Object.assign({},e),{kind:`field`,parent:e.extendee,localName:n}),i=Object.assign(Object.assign({},e.extendee),{fields:[r],members:[r],oneofs:[]}),a=b(i,t===void 0?void 0:{[n]:t});return[ln(i,a),r,()=>{let t=a[n];if(t===void 0){let t=e.message;return y(t)?p(t.fields[0].scalar,t.fields[0].longAsString):b(t)}return t}]}function dl(e,t){if(e.extendee.typeName!=t.$typeName)throw Error(`extension ${e.typeName} can only be applied to message ${e.extendee.typeName}`)}var fl=Date.parse(`0001-01-01T00:00:00Z`),pl=Date.parse(`9999-12-31T23:59:59Z`),ml=3,hl=2,gl={alwaysEmitImplicit:!1,enumAsInteger:!1,useProtoFieldName:!1};function _l(e,t,n){return nu(e)(n?Object.assign(Object.assign({},gl),n):gl,t)}function eu(e,t,n){let r=_l(e,t,n);return JSON.stringify(r,null,n?.prettySpaces??0)}var tu=new WeakMap;function nu(e){let t=tu.get(e);return t===void 0&&(t=function(e){let t=e.typeName,n=function(e){if(e.typeName.startsWith(`google.protobuf.`))switch(e.typeName){case`google.protobuf.Any`:return(e,t)=>mu(t,e);case`google.protobuf.Timestamp`:return(e,t)=>nd(t);case`google.protobuf.Duration`:return(e,t)=>hu(t);case`google.protobuf.FieldMask`:return(e,t)=>gu(t);case`google.protobuf.Struct`:return(e,t)=>_u(t);case`google.protobuf.Value`:return(e,t)=>ed(t);case`google.protobuf.ListValue`:return(e,t)=>td(t);default:if(y(e)){let t=e.fields[0],n=t.localName,r=p(t.scalar,!1),i=pu(t);return(e,t)=>{let a=t[n];return i(e,a===void 0?r:a)}}}}(e);if(n!==void 0){let r=e.fields[0],i=(e,i)=>{if(i.$typeName!==t&&r!==void 0)throw new S(r,`cannot use ${r} with message ${i.$typeName}`,`ForeignFieldError`);return n(e,i)};return tu.set(e,i),i}let r=e.fields.concat().sort((e,t)=>e.number-t.number),i=r[0],a=[],o=(n,r)=>{if(r.$typeName!==t&&i!==void 0)throw new S(i,`cannot use ${i} with message ${r.$typeName}`,`ForeignFieldError`);let o={};for(let e=0;e<a.length;e++)a[e](n,r,o);return n.registry&&function(e,t,n,r,i){let a=r.$unknown;if(a===void 0)return;let o=new Set;for(let s=0;s<a.length;s++){let{no:c}=a[s];if(!o.has(c)){o.add(c);let a=n.getExtensionFor(i,c);if(!a)continue;let[s,l]=ul(a,cl(r,a)),u=s[h],d=ou(l)(t,u[l.localName]);d!==void 0&&(e[a.jsonName]=d)}}}(o,n,n.registry,r,e),o};tu.set(e,o);for(let e of r){let t=iu(e);a.push(e.jsonName===`__proto__`||e.name===`__proto__`?ru(t):t)}return o}(e)),t}function ru(e){return(t,n,r)=>{let i=Object.create(null);e(t,n,i);for(let e of Object.keys(i))_(r,e,i[e])}}function iu(e){switch(e.fieldKind){case`scalar`:case`enum`:case`message`:return au(e);case`list`:case`map`:{let t=e.fieldKind==`list`?lu(e):uu(e),n=e.name,r=e.jsonName,i=e.localName;return(e,a,o)=>{let s=t(e,a[i]);s!==void 0&&(o[e.useProtoFieldName?n:r]=s)}}}}function au(e){let t=su(e),n=e.name,r=e.jsonName,i=e.localName;if(e.oneof){let a=e.oneof.localName;return(e,o,s)=>{let c=o[a];c.case===i&&(s[e.useProtoFieldName?n:r]=t(e,c.value))}}if(e.presence!=hl){let a=e.presence==ml?`cannot encode ${e} to JSON: required field not set`:void 0;return(e,o,s)=>{let c=o[i];if(c!==void 0&&Object.prototype.hasOwnProperty.call(o,i))s[e.useProtoFieldName?n:r]=t(e,c);else if(a!==void 0)throw Error(a)}}if(e.fieldKind==`enum`){let a=e.enum.values[0].number;return(e,o,s)=>{let c=o[i];(c!==a||e.alwaysEmitImplicit)&&(s[e.useProtoFieldName?n:r]=t(e,c))}}switch(e.scalar){case V.BOOL:return(e,a,o)=>{let s=a[i];(s!==!1||e.alwaysEmitImplicit)&&(o[e.useProtoFieldName?n:r]=t(e,s))};case V.STRING:return(e,a,o)=>{let s=a[i];(s!==``||e.alwaysEmitImplicit)&&(o[e.useProtoFieldName?n:r]=t(e,s))};case V.BYTES:return(e,a,o)=>{let s=a[i];(!(s instanceof Uint8Array)||s.byteLength>0||e.alwaysEmitImplicit)&&(o[e.useProtoFieldName?n:r]=t(e,s))};case V.DOUBLE:case V.FLOAT:return(e,a,o)=>{let s=a[i];(!Object.is(s,0)||e.alwaysEmitImplicit)&&(o[e.useProtoFieldName?n:r]=t(e,s))};default:return(e,a,o)=>{let s=a[i];(s!=0||e.alwaysEmitImplicit)&&(o[e.useProtoFieldName?n:r]=t(e,s))}}}function ou(e){switch(e.fieldKind){case`scalar`:case`enum`:case`message`:return su(e);case`list`:return lu(e);case`map`:return uu(e)}}function su(e){switch(e.fieldKind){case`scalar`:return pu(e);case`enum`:return du(e);case`message`:return cu(e)}}function cu(e){let{toMessage:t}=k(e),n=nu(e.message);return(e,r)=>n(e,t(r))}function lu(e){let t=function(e){switch(e.listKind){case`scalar`:return pu(e);case`enum`:return du(e);case`message`:return cu(e)}}(e);return(e,n)=>{if(n.length==0&&!e.alwaysEmitImplicit)return;let r=[];for(let i=0;i<n.length;i++)r.push(t(e,n[i]));return r}}function uu(e){let t=function(e){switch(e.mapKind){case`scalar`:return pu(e);case`enum`:return du(e);case`message`:return cu(e)}}(e);return(e,n)=>{let r=Object.keys(n);if(r.length==0&&!e.alwaysEmitImplicit)return;let i={};for(let a=0;a<r.length;a++){let o=r[a];_(i,o,t(e,n[o]))}return i}}function du(e){let t=e.enum;return t.typeName==`google.protobuf.NullValue`?(e,n)=>{if(typeof n!=`number`)throw fu(t,n);return null}:(e,n)=>{if(typeof n!=`number`)throw fu(t,n);return e.enumAsInteger?n:t.value[n]?.jsonName??n}}function fu(e,t){return Error(`cannot encode ${e} to JSON: expected number, got ${O(t)}`)}function pu(e){switch(e.scalar){case V.INT32:case V.SFIXED32:case V.SINT32:case V.FIXED32:case V.UINT32:return(t,n)=>{if(typeof n!=`number`)throw W(e,n);return n};case V.FLOAT:case V.DOUBLE:return(t,n)=>{if(typeof n!=`number`)throw W(e,n);return Number.isNaN(n)?`NaN`:n===1/0?`Infinity`:n===-1/0?`-Infinity`:n};case V.STRING:return(t,n)=>{if(typeof n!=`string`)throw W(e,n);return n};case V.BOOL:return(t,n)=>{if(typeof n!=`boolean`)throw W(e,n);return n};case V.UINT64:case V.FIXED64:case V.INT64:case V.SFIXED64:case V.SINT64:return(t,n)=>{if(typeof n==`bigint`||typeof n==`string`||typeof n==`number`&&Number.isInteger(n))return n.toString();throw W(e,n)};case V.BYTES:return(t,n)=>{if(n instanceof Uint8Array)return lr(n);throw W(e,n)}}}function W(e,t){return Error(`cannot encode ${e} to JSON: ${ht(e,t)?.message}`)}function mu(e,t){if(e.typeUrl===``)return{};let{registry:n}=t,r,i;if(n&&(r=function(e,t){if(e.typeUrl===``)return;let n=t.kind==`message`?t:t.getMessage(nl(e.typeUrl));if(n&&e.typeUrl!==``&&(typeof n==`string`?n:n.typeName)===nl(e.typeUrl))return B(n,e.value)}(e,n))&&(i=n.getMessage(r.$typeName)),!i||!r)throw Error(`cannot encode message ${e.$typeName} to JSON: "${e.typeUrl}" is not in the type registry`);let a=ae(i)?{value:nu(i)(t,r)}:nu(i)(t,r);return a[`@type`]=e.typeUrl,a}function hu(e){let t=Number(e.seconds),n=e.nanos;if(t>315576e6||t<-315576e6)throw Error(`cannot encode message ${e.$typeName} to JSON: value out of range`);if(t>0&&n<0||t<0&&n>0)throw Error(`cannot encode message ${e.$typeName} to JSON: nanos sign must match seconds sign`);let r=e.seconds.toString();if(n!==0){let e=Math.abs(n).toString();e=`0`.repeat(9-e.length)+e,e.substring(3)===`000000`?e=e.substring(0,3):e.substring(6)===`000`&&(e=e.substring(0,6)),r+=`.`+e,n<0&&t==0&&(r=`-`+r)}return r+`s`}function gu(e){return e.paths.map(t=>{if(pr(M(t))!==t)throw Error(`cannot encode message ${e.$typeName} to JSON: lowerCamelCase of path name "${t}" is irreversible`);return M(t)}).join(`,`)}function _u(e){let t={},n=Object.keys(e.fields);for(let r=0;r<n.length;r++){let i=n[r];_(t,i,ed(e.fields[i]))}return t}function ed(e){switch(e.kind.case){case`nullValue`:return null;case`numberValue`:if(!Number.isFinite(e.kind.value))throw Error(`${e.$typeName} cannot be NaN or Infinity`);return e.kind.value;case`boolValue`:case`stringValue`:return e.kind.value;case`structValue`:return _u(e.kind.value);case`listValue`:return td(e.kind.value);default:throw Error(`${e.$typeName} must have a value`)}}function td(e){return e.values.map(ed)}function nd(e){let t=Number(e.seconds)*1e3;if(t<fl||t>pl)throw Error(`cannot encode message ${e.$typeName} to JSON: must be from 0001-01-01T00:00:00Z to 9999-12-31T23:59:59Z inclusive`);if(e.nanos<0)throw Error(`cannot encode message ${e.$typeName} to JSON: nanos must not be negative`);if(e.nanos>999999999)throw Error(`cannot encode message ${e.$typeName} to JSON: nanos must not be greater than 999999999`);let n=`Z`;if(e.nanos>0){let t=(e.nanos+1e9).toString().substring(1);n=t.substring(3)===`000000`?`.`+t.substring(0,3)+`Z`:t.substring(6)===`000`?`.`+t.substring(0,6)+`Z`:`.`+t+`Z`}return new Date(t).toISOString().replace(`.000Z`,n)}var rd=2;function id(e){return Object.assign(Object.assign({ignoreUnknownFields:!1,recursionLimit:100},e),{depth:0})}function ad(e,t,n){return od(e,function(e,t){let n;try{n=JSON.parse(e)}catch(e){let n=e instanceof Error?e.message:String(e);throw Error(`cannot decode message ${t} from JSON: ${n}`,{cause:e})}return function(e,t){let n=[],r=!1,i=0;for(;i<e.length;)switch(e[i]){case`{`:n.push(new Set),r=!0,i++;break;case`[`:n.push(null),r=!1,i++;break;case`}`:case`]`:n.pop(),r=!1,i++;break;case`,`:r=n[n.length-1]!=null,i++;break;case`:`:r=!1,i++;break;case`"`:{let a=i++,o=!1;for(;i<e.length;)if(e[i]==`\\`)o=!0,i+=2;else{if(e[i]==`"`)break;i++}let s=i++,c=n[n.length-1];if(r&&c){let n=o?JSON.parse(e.substring(a,s+1)):e.substring(a+1,s);if(c.has(n))throw Error(`cannot decode message ${t} from JSON: duplicate object key "${n}"`);c.add(n)}r=!1;break}default:i++}}(e,t),n}(t,e.typeName),n)}function od(e,t,n){let r=b(e);return function(e,t,n,r){try{G(e)(t,n,id(r))}catch(e){throw rt(e)?Error(`cannot decode ${e.field()} from JSON: ${e.message}`,{cause:e}):e}}(e,r,t,n),r}var sd=new WeakMap;function G(e){let t=sd.get(e);return t===void 0&&(t=function(e){let t=String(e),n=function(e){if(e.typeName.startsWith(`google.protobuf.`))switch(e.typeName){case`google.protobuf.Any`:return(e,t,n)=>rf(e,t,n);case`google.protobuf.Timestamp`:return(e,t)=>af(e,t);case`google.protobuf.Duration`:return(e,t)=>of(e,t);case`google.protobuf.FieldMask`:return(e,t)=>sf(e,t);case`google.protobuf.Struct`:return(e,t,n)=>cf(e,t,n);case`google.protobuf.Value`:return(e,t,n)=>lf(e,t,n);case`google.protobuf.ListValue`:return(e,t,n)=>uf(e,t,n);default:if(y(e)){let t=e.fields[0],n=t.localName,r=t.scalar,i=t.longAsString,a=_d(t);return(e,t)=>{t===null?e[n]=p(r,i):e[n]=a(t)}}}}(e);if(n!==void 0){let r=(e,r,i)=>{if(++i.depth>i.recursionLimit)throw Error(`cannot decode ${t} from JSON: maximum recursion depth of ${i.recursionLimit} reached`);n(e,r,i),i.depth--};return sd.set(e,r),r}let r=e.typeName,i=new Map,a=(e,n,a)=>{if(++a.depth>a.recursionLimit)throw Error(`cannot decode ${t} from JSON: maximum recursion depth of ${a.recursionLimit} reached`);if(n==null||Array.isArray(n)||typeof n!=`object`)throw Error(`cannot decode ${t} from JSON: ${O(n)}`);let o=new Map,s=new Set,c=Object.keys(n);for(let l=0;l<c.length;l++){let u=c[l],d=n[u],f=i.get(u);if(f!==void 0){let t=f.field;if(s.has(t))throw new S(t,`set multiple times`);if(s.add(t),f.oneofScalarNullSkip&&d===null)continue;if(f.oneof){let e=o.get(f.oneof);if(e!==void 0)throw new S(f.oneof,`oneof set multiple times by ${e.name} and ${t.name}`);o.set(f.oneof,t)}f.read(e,d,a)}else{let n=u.startsWith(`[`)&&u.endsWith(`]`)?a.registry?.getExtension(u.substring(1,u.length-1)):void 0;if(n?.extendee.typeName==r){let[t,r,i]=ul(n);cd(r)(t[h],d,a),ll(e,n,i())}if(n===void 0&&!a.ignoreUnknownFields)throw Error(`cannot decode ${t} from JSON: key "${u}" is unknown`)}}a.depth--};sd.set(e,a);for(let t of e.fields){let e={read:cd(t),field:t,oneof:t.oneof,oneofScalarNullSkip:t.oneof!==void 0&&t.fieldKind==`scalar`};i.set(t.name,e).set(t.jsonName,e)}return a}(e)),t}function cd(e){switch(e.fieldKind){case`scalar`:return ld(e);case`enum`:return dd(e);case`message`:return fd(e);case`list`:return pd(e);case`map`:return md(e)}}function ld(e){let t=_d(e),n=e.localName;if(e.oneof){let r=e.oneof.localName;return(e,i)=>{e[r]={case:n,value:t(i)}}}let r=ud(e);return(e,i)=>{i===null?r(e):e[n]=t(i)}}function ud(e){let t=e.localName;if(e.presence!=rd)return e=>{delete e[t]};if(e.fieldKind==`enum`){let n=e.enum.values[0].number;return e=>{e[t]=n}}let n=e.scalar,r=e.longAsString;return e=>{e[t]=p(n,r)}}function dd(e){let t=hd(e.enum),n=gd(e.enum),r=e.localName,i=e.enum.typeName!=`google.protobuf.NullValue`;if(e.oneof){let a=e.oneof.localName;return(o,s,c)=>{if(s===null&&i){o[a].case===r&&(o[a]={case:void 0});return}let l=t(s,c.ignoreUnknownFields);if(l===K)return;let u=n(l);if(u!==!0)throw new S(e,D(e,l,u));o[a]={case:r,value:l}}}let a=ud(e);return(o,s,c)=>{if(s===null&&i){a(o);return}let l=t(s,c.ignoreUnknownFields);if(l===K)return;let u=n(l);if(u!==!0)throw new S(e,D(e,l,u));o[r]=l}}function fd(e){let t=e.localName,{toMessage:n,toLocal:r}=k(e),i=G(e.message),a=e.message.typeName!=`google.protobuf.Value`;if(e.oneof){let o=e.oneof.localName;return(e,s,c)=>{let l=e[o];if(s===null&&a){l.case===t&&(e[o]={case:void 0});return}let u=n(l.case===t?l.value:void 0);i(u,s,c),e[o]={case:t,value:r(u)}}}return(e,o,s)=>{if(o===null&&a){delete e[t];return}let c=n(e[t]);i(c,o,s),e[t]=r(c)}}function pd(e){let t=e.localName,n=function(e){switch(e.listKind){case`scalar`:{let t=ef(e),n=E(e.scalar),r=tf(e);return(i,a,o)=>{if(i===null)throw new S(e,`list item must not be null`);let s=t(i),c=n(s);if(c!==!0)throw new S(e,`list item #${o+1}: ${D(e,s,c)}`);return r(s)}}case`enum`:{let t=hd(e.enum),n=gd(e.enum),r=e.enum.typeName!=`google.protobuf.NullValue`;return(i,a,o)=>{if(i===null&&r)throw new S(e,`list item must not be null`);let s=t(i,a.ignoreUnknownFields);if(s===K)return s;let c=n(s);if(c!==!0)throw new S(e,`list item #${o+1}: ${D(e,s,c)}`);return s}}case`message`:{let{toMessage:t,toLocal:n}=k(e),r=G(e.message),i=e.message.typeName!=`google.protobuf.Value`;return(a,o)=>{if(a===null&&i)throw new S(e,`list item must not be null`);let s=t(void 0);return r(s,a,o),n(s)}}}}(e);return(r,i,a)=>{if(i===null)return;if(!Array.isArray(i))throw new S(e,`expected Array, got `+O(i));let o=r[t];for(let e=0;e<i.length;e++){let t=n(i[e],a,o.length);t!==K&&o.push(t)}}}function md(e){let t=e.localName,n=e.mapKey,r=function(e){switch(e){case V.BOOL:return e=>{switch(e){case`true`:return!0;case`false`:return!1}return e};case V.INT32:case V.FIXED32:case V.UINT32:case V.SFIXED32:case V.SINT32:return nf;case V.INT64:case V.SINT64:case V.SFIXED64:case V.UINT64:case V.FIXED64:return e=>/^-?0+$/.test(e)?`0`:e.replace(/^(-?)0+(?=\d)/,`$1`);default:return e=>e}}(n),i=E(n),a,o,s=e=>e,c=!0;switch(e.mapKind){case`scalar`:a=ef(e),o=E(e.scalar),s=tf(e);break;case`enum`:{let t=hd(e.enum);a=(e,n)=>t(e,n.ignoreUnknownFields),o=gd(e.enum),c=e.enum.typeName!=`google.protobuf.NullValue`;break}case`message`:{let{toMessage:t,toLocal:n}=k(e),r=G(e.message);c=e.message.typeName!=`google.protobuf.Value`,a=(e,i)=>{let a=t(void 0);return r(a,e,i),n(a)}}}return(l,u,d)=>{if(u===null)return;if(typeof u!=`object`||Array.isArray(u))throw new S(e,`expected object, got `+O(u));let f=l[t],ee=new Set,p=Object.keys(u);for(let t=0;t<p.length;t++){let l=p[t],te=u[l],m=r(l);if(ee.has(m))throw new S(e,`duplicate map key "${l}"`);if(ee.add(m),te===null&&c)throw new S(e,`map value must not be null`);let h=a(te,d);if(h===K)continue;let g=i(m);if(g!==!0)throw new S(e,`invalid map key: ${D({scalar:n},m,g)}`);if(o!==void 0){let t=o(h);if(t!==!0)throw new S(e,`map entry ${O(m)}: ${D(e,h,t)}`)}_(f,m,s(h))}}}var K=Symbol();function hd(e){let t=e.values[0].number,n=new Map;for(let t of e.values)n.set(t.jsonName,t.number);for(let t of e.values)n.set(t.name,t.number);return(r,i)=>{if(r===null)return t;switch(typeof r){case`number`:if(Number.isInteger(r))return r;break;case`string`:{let e=n.get(r);if(e!==void 0)return e;if(i)return K}}throw Error(`cannot decode ${e} from JSON: ${O(r)}`)}}function gd(e){if(e.open)return E(V.INT32);let t=e.values;return e=>t.some(t=>t.number===e)}function _d(e){let t=ef(e),n=E(e.scalar),r=tf(e);return i=>{let a=t(i),o=n(a);if(o!==!0)throw new S(e,D(e,a,o));return r(a)}}function ef(e){switch(e.scalar){case V.DOUBLE:case V.FLOAT:return t=>{if(t===`NaN`)return NaN;if(t===`Infinity`)return 1/0;if(t===`-Infinity`)return-1/0;if(typeof t==`number`){if(Number.isNaN(t))throw new S(e,`unexpected NaN number`);if(!Number.isFinite(t))throw new S(e,`unexpected infinite number`);return t}if(typeof t==`string`){if(t===``||t.trim().length!==t.length)return t;let e=Number(t);return Number.isFinite(e)?e:t}return t};case V.INT32:case V.FIXED32:case V.SFIXED32:case V.SINT32:case V.UINT32:return nf;case V.BYTES:return t=>{if(typeof t==`string`){if(t===``)return new Uint8Array;try{return or(t)}catch(t){throw new S(e,t instanceof Error?t.message:String(t))}}return t};default:return e=>e}}function tf(e){let t=e.fieldKind!==`map`&&e.longAsString;switch(e.scalar){case V.INT64:case V.SFIXED64:case V.SINT64:return t?e=>String(e):e=>typeof e==`string`||typeof e==`number`?d.parse(e):e;case V.FIXED64:case V.UINT64:return t?e=>String(e):e=>typeof e==`string`||typeof e==`number`?d.uParse(e):e;default:return e=>e}}function nf(e){if(typeof e==`string`){if(e===``||e.trim().length!==e.length)return e;let t=Number(e);return Number.isNaN(t)?e:t}return e}function rf(e,t,n){if(t===null||Array.isArray(t)||typeof t!=`object`)throw Error(`cannot decode message ${e.$typeName} from JSON: expected object but got ${O(t)}`);if(Object.keys(t).length==0)return;let r=t[`@type`];if(typeof r!=`string`||r==``)throw Error(`cannot decode message ${e.$typeName} from JSON: "@type" is empty`);let i=r.includes(`/`)?r.substring(r.lastIndexOf(`/`)+1):r;if(!i.length)throw Error(`cannot decode message ${e.$typeName} from JSON: "@type" is invalid`);let a=n.registry?.getMessage(i);if(!a)throw Error(`cannot decode message ${e.$typeName} from JSON: ${r} is not in the type registry`);let o=b(a);if(ae(a)&&Object.prototype.hasOwnProperty.call(t,`value`))G(a)(o,t.value,n);else{let e={};for(let n of Object.keys(t))n!==`@type`&&_(e,n,t[n]);G(a)(o,e,n)}{let t=e;t||=b(oc),t.value=uc(a,o),t.typeUrl=function(e){return`type.googleapis.com/${e}`}(o.$typeName)}}function af(e,t){if(typeof t!=`string`)throw Error(`cannot decode message ${e.$typeName} from JSON: ${O(t)}`);let n=t.match(/^([0-9]{4})-([0-9]{2})-([0-9]{2})T([0-9]{2}):([0-9]{2}):([0-9]{2})(?:\.([0-9]{1,9}))?(?:Z|([+-][0-9][0-9]:[0-9][0-9]))$/);if(!n)throw Error(`cannot decode message ${e.$typeName} from JSON: invalid RFC 3339 string`);let r=Date.parse(n[1]+`-`+n[2]+`-`+n[3]+`T`+n[4]+`:`+n[5]+`:`+n[6]+(n[8]?n[8]:`Z`));if(Number.isNaN(r))throw Error(`cannot decode message ${e.$typeName} from JSON: invalid RFC 3339 string`);if(r<fl||r>pl)throw Error(`cannot decode message ${e.$typeName} from JSON: must be from 0001-01-01T00:00:00Z to 9999-12-31T23:59:59Z inclusive`);e.seconds=d.parse(r/1e3),e.nanos=0,n[7]&&(e.nanos=parseInt(`1`+n[7]+`0`.repeat(9-n[7].length))-1e9)}function of(e,t){if(typeof t!=`string`)throw Error(`cannot decode message ${e.$typeName} from JSON: ${O(t)}`);let n=t.match(/^(-?[0-9]+)(?:\.([0-9]+))?s/);if(n===null)throw Error(`cannot decode message ${e.$typeName} from JSON: ${O(t)}`);let r=Number(n[1]);if(r>315576e6||r<-315576e6)throw Error(`cannot decode message ${e.$typeName} from JSON: ${O(t)}`);if(e.seconds=d.parse(r),typeof n[2]!=`string`)return;let i=n[2]+`0`.repeat(9-n[2].length);e.nanos=parseInt(i),(r<0||Object.is(r,-0))&&(e.nanos=-e.nanos)}function sf(e,t){if(typeof t!=`string`)throw Error(`cannot decode message ${e.$typeName} from JSON: ${O(t)}`);t!==``&&(e.paths=t.split(`,`).map(t=>{if(t.includes(`_`))throw Error(`cannot decode message ${e.$typeName} from JSON: path names must be lowerCamelCase`);return pr(t)}))}function cf(e,t,n){if(typeof t!=`object`||!t||Array.isArray(t))throw Error(`cannot decode message ${e.$typeName} from JSON ${O(t)}`);let r=Object.keys(t);for(let i=0;i<r.length;i++){let a=r[i],o=b(al);lf(o,t[a],n),_(e.fields,a,o)}}function lf(e,t,n){if(++n.depth>n.recursionLimit)throw Error(`cannot decode ${e.$typeName} from JSON: maximum recursion depth of ${n.recursionLimit} reached`);switch(typeof t){case`number`:e.kind={case:`numberValue`,value:t};break;case`string`:e.kind={case:`stringValue`,value:t};break;case`boolean`:e.kind={case:`boolValue`,value:t};break;case`object`:if(t===null)e.kind={case:`nullValue`,value:sl.NULL_VALUE};else if(Array.isArray(t)){let r=b(ol);uf(r,t,n),e.kind={case:`listValue`,value:r}}else{let r=b(il);cf(r,t,n),e.kind={case:`structValue`,value:r}}break;default:throw Error(`cannot decode message ${e.$typeName} from JSON ${O(t)}`)}return n.depth--,e}function uf(e,t,n){if(!Array.isArray(t))throw Error(`cannot decode message ${e.$typeName} from JSON ${O(t)}`);for(let r=0;r<t.length;r++){let i=b(al);lf(i,t[r],n),e.values.push(i)}}function df(e){let t=z[e];return typeof t==`string`?t[0].toLowerCase()+t.substring(1).replace(/[A-Z]/g,e=>`_`+e.toLowerCase()):e.toString()}var q=class e extends Error{constructor(e,t=z.Unknown,n,r,i){super(e.length?`[${df(t)}] ${e}`:`[${df(t)}]`),this.name=`ConnectError`,this.isWireError=!1,Object.setPrototypeOf(this,new.target.prototype),this.rawMessage=e,this.code=t,this.metadata=new Headers(n??{}),this.details=r??[],this.cause=i}static from(t,n=z.Unknown){return t instanceof e?t:t instanceof Error?t.name==`AbortError`||t.name==`TimeoutError`?new e(t.message,z.Canceled):new e(t.message,n,void 0,void 0,t):new e(String(t),n,void 0,void 0,t)}static[Symbol.hasInstance](t){return t instanceof Error?Object.getPrototypeOf(t)===e.prototype||t.name===`ConnectError`&&`code`in t&&typeof t.code==`number`&&`metadata`in t&&`details`in t&&Array.isArray(t.details)&&`rawMessage`in t&&typeof t.rawMessage==`string`&&`cause`in t:!1}findDetails(e){let t=e.kind===`message`?{getMessage:t=>t===e.typeName?e:void 0}:e,n=[];for(let e of this.details){if(`desc`in e){t.getMessage(e.desc.typeName)&&n.push(b(e.desc,e.value));continue}let r=t.getMessage(e.type);if(r)try{n.push(B(r,e.value))}catch{}}return n}};function ff(e,t,n=!1){if(t>e){let r=`message size is larger than configured readMaxBytes ${e}`;throw n&&(r=`message size ${t} is larger than configured readMaxBytes ${e}`),new q(r,z.ResourceExhausted)}}var pf=class{constructor(e){this.readMaxBytes=e,this.header=new Uint8Array(5),this.headerView=new DataView(this.header.buffer),this.buf=[]}get byteLength(){return this.buf.reduce((e,t)=>e+t.byteLength,0)}decode(e){this.buf.push(e);let t=[];for(;;){let e=this.pop();if(!e)break;t.push(e)}return t}pop(){if(!(!this.env&&(this.env=this.head(),!this.env))&&this.cons(this.env.data)){let e=this.env;return this.env=void 0,e}}head(){if(!this.cons(this.header))return;let e=this.headerView.getUint8(0),t=this.headerView.getUint32(1);return ff(this.readMaxBytes,t,!0),{flags:e,data:new Uint8Array(t)}}cons(e){let t=e.byteLength;if(this.byteLength<t)return!1;let n=0;for(;n<t;){let r=this.buf.shift();r.byteLength>t-n?(e.set(r.subarray(0,t-n),n),this.buf.unshift(r.subarray(t-n)),n+=t-n):(e.set(r,n),n+=r.byteLength)}return!0}};function mf(e){let t,n=new pf(0xffffffff);return new ReadableStream({start(){t=e.getReader()},async pull(e){let r=!1;for(;!r;){let i=await t.read();if(i.done)n.byteLength>0&&e.error(new q(`protocol error: incomplete envelope`,z.Internal)),e.close();else for(let t of n.decode(i.value))e.enqueue(t),r=!0}}})}function hf(e,t){let n=new Uint8Array(t.length+5);n.set(t,5);let r=new DataView(n.buffer,n.byteOffset,n.byteLength);return r.setUint8(0,e),r.setUint32(1,t.length),n}function gf(...e){let t=new AbortController,n=e.filter(e=>e!==void 0).concat(t.signal);for(let e of n){if(e.aborted){r.apply(e);break}e.addEventListener(`abort`,r)}function r(){t.signal.aborted||t.abort(J(this));for(let e of n)e.removeEventListener(`abort`,r)}return t}function _f(e,t){return e===void 0?t:e<=0?void 0:e}function J(e){if(!e.aborted)return;if(e.reason!==void 0)return e.reason;let t=Error(`This operation was aborted`);return t.name=`AbortError`,t}function ep(){return{get(e){return e.id in this?this[e.id]:e.defaultValue},set(e,t){return this[e.id]=t,this},delete(e){return delete this[e.id],this}}}function tp(e){let t=new Headers,n=new TextDecoder().decode(e).split(`\r
`);for(let e of n){if(e===``)continue;let n=e.indexOf(`:`);if(n>0){let r=e.substring(0,n).trim(),i=e.substring(n+1).trim();t.append(r,i)}}return t}var np=`Grpc-Status`;function Y(e,t,...n){if(n.length>0)throw Error();return e.services[t]}var rp=e(n(btoa(`
\fstatus.proto
google.rpc"N
Status\f
code (
\x07message (	%
\x07details (\v2.google.protobuf.AnyB^
com.google.rpcB\vStatusProtoPZ7google.golang.org/genproto/googleapis/rpc/status;status¢RPCbproto3`),[ac]),0);function ip(e){try{return decodeURIComponent(e)}catch{return e}}function ap(e){let t=e.get(`Grpc-Status-Details-Bin`);if(t!=null){let n=function(e,t,n){try{let r=or(e);return t?B(t,r,n):r}catch(e){throw q.from(e,z.DataLoss)}}(t,rp);if(n.code==0)return;let r=new q(n.message,n.code,e);return r.details=n.details.map(e=>({type:e.typeUrl.substring(e.typeUrl.lastIndexOf(`/`)+1),value:e.value})),r.isWireError=!0,r}let n=e.get(np);if(n!=null){if(n===`0`)return;let t=parseInt(n,10),r;return r=t in z?new q(ip(e.get(`Grpc-Message`)??``),t,e):new q(`invalid grpc-status: ${n}`,z.Internal,e),r.isWireError=!0,r}}function op(e,t){return e.toString().replace(/\/?$/,`/${t.parent.typeName}/${t.name}`)}function sp(e,t){return b(e,t)}function cp(e,t){if(!t)return e;for(let n of t.concat().reverse())e=n(e);return e}function lp(e,t,n,r){let i=t?up(e.input,r):dp(e.input,n);return{parse:(t?up(e.output,r):dp(e.output,n)).parse,serialize:i.serialize}}function up(e,t){return{parse(n){try{return B(e,n,t)}catch(e){throw new q(`parse binary: ${e instanceof Error?e.message:String(e)}`,z.Internal)}},serialize(n){try{return uc(e,n,t)}catch(e){throw new q(`serialize binary: ${e instanceof Error?e.message:String(e)}`,z.Internal)}}}}function dp(e,t){let n=t?.textEncoder??new TextEncoder,r=t?.textDecoder??new TextDecoder,i=function(e){let t=Object.assign({},e);return t.ignoreUnknownFields??=!0,t}(t);return{parse(t){try{return ad(e,r.decode(t),i)}catch(e){throw q.from(e,z.InvalidArgument)}},serialize(t){try{let r=eu(e,t,i);return n.encode(r)}catch(e){throw q.from(e,z.Internal)}}}}function fp(e){let{signal:t,cleanup:n}=function(e){let t=new AbortController,n=()=>{t.abort(new q(`the operation timed out`,z.DeadlineExceeded))},r;return e!==void 0&&e<=0x7fffffff&&(e<=0?n():r=setTimeout(n,e)),{signal:t.signal,cleanup:()=>clearTimeout(r)}}(e.timeoutMs),r=gf(e.signal,t);return[r.signal,function(e){let t=r.signal.aborted?q.from(J(r.signal),z.Canceled):q.from(e);return r.abort(t),n(),Promise.reject(t)},function(){n(),r.abort()}]}function pp(e,t){let n=ap(e);if(n)throw t.forEach((e,t)=>{n.metadata.append(t,e)}),n;if(!t.has(`Grpc-Status`)&&!e.has(`Grpc-Status`))throw new q(`protocol error: missing status`,z.Internal)}function mp(e,t,n,r){let i=new Headers(n??{});i.set(`Content-Type`,e?`application/grpc-web+proto`:`application/grpc-web+json`),i.set(`X-Grpc-Web`,`1`);let a=i.get(`User-Agent`)??i.get(`X-User-Agent`)??`connect-es/2.4.2`;return i.set(`X-User-Agent`,a),r&&i.set(`User-Agent`,a),t!==void 0&&i.set(`Grpc-Timeout`,`${t}m`),i}function hp(e,t){if(e>=200&&e<300)return{foundStatus:t.has(np),headerError:ap(t)};throw new q(ip(t.get(`Grpc-Message`)??`HTTP ${e}`),function(e){switch(e){case 400:return z.Internal;case 401:return z.Unauthenticated;case 403:return z.PermissionDenied;case 404:return z.Unimplemented;case 429:case 502:case 503:case 504:return z.Unavailable;default:return z.Unknown}}(e),t)}var X=function(e){return this instanceof X?(this.v=e,this):new X(e)},gp=function(e,t,n){if(!Symbol.asyncIterator)throw TypeError(`Symbol.asyncIterator is not defined.`);var r=n.apply(e,t||[]),i,a=[];return i=Object.create((typeof AsyncIterator==`function`?AsyncIterator:Object).prototype),o(`next`),o(`throw`),o(`return`,function(e){return function(t){return Promise.resolve(t).then(e,u)}}),i[Symbol.asyncIterator]=function(){return this},i;function o(e,t){r[e]&&(i[e]=function(t){return new Promise(function(n,r){a.push([e,t,n,r])>1||s(e,t)})},t&&(i[e]=t(i[e])))}function s(e,t){try{c(r[e](t))}catch(e){d(a[0][3],e)}}function c(e){e.value instanceof X?Promise.resolve(e.value.v).then(l,u):d(a[0][2],e)}function l(e){s(`next`,e)}function u(e){s(`throw`,e)}function d(e,t){e(t),a.shift(),a.length&&s(a[0][0],a[0][1])}},_p={redirect:`error`},em=2e4,tm={"x-twinrail-session":``},nm=function(e){try{new Headers}catch{throw Error(`connect-web requires the fetch API. Are you running on an old version of Node.js?`)}let t=e.useBinaryFormat??!0;return{async unary(n,r,i,a,o,s){let{serialize:c,parse:l}=lp(n,t,e.jsonOptions,e.binaryOptions);return i=_f(i,e.defaultTimeoutMs),await function(e){let t=cp(e.next,e.interceptors),[n,r,i]=fp(e);return t(Object.assign(Object.assign({},e.req),{message:sp(e.req.method.input,e.req.message),signal:n})).then(e=>(i(),e),r)}({interceptors:e.interceptors,signal:r,timeoutMs:i,req:{stream:!1,service:n.parent,method:n,requestMethod:`POST`,url:op(e.baseUrl,n),header:mp(t,i,a,!1),contextValues:s??ep(),message:o},next:async t=>{let r=await(e.fetch??globalThis.fetch)(t.url,Object.assign(Object.assign({},_p),{method:t.requestMethod,headers:t.header,signal:t.signal,body:hf(0,c(t.message))})),{headerError:i}=hp(r.status,r.headers);if(!r.body)throw i===void 0?`missing response body`:i;let a=mf(r.body).getReader(),o,s;for(;;){let e=await a.read();if(e.done)break;let{flags:t,data:n}=e.value;if((t&1)==1)throw new q(`protocol error: received unsupported compressed output`,z.Internal);if(t===128){if(o!==void 0)throw`extra trailer`;o=tp(n)}else{if(s!==void 0)throw new q(`extra message`,z.Unimplemented);s=l(n)}}if(o===void 0)throw i===void 0?new q(`missing trailer`,r.headers.has(`Grpc-Status`)?z.Unimplemented:z.Unknown):i;if(pp(o,r.headers),s===void 0)throw i===void 0?new q(`missing message`,o.has(`Grpc-Status`)?z.Unimplemented:z.Unknown):i;return{stream:!1,service:n.parent,method:n,header:r.headers,message:s,trailer:o}}})},async stream(n,r,i,a,o,s){let{serialize:c,parse:l}=lp(n,t,e.jsonOptions,e.binaryOptions);async function u(e){if(n.methodKind!=`server_streaming`)throw`The fetch API does not support streaming request bodies`;let t=await e[Symbol.asyncIterator]().next();if(t.done==1)throw`missing request message`;return hf(0,c(t.value))}return i=_f(i,e.defaultTimeoutMs),function(e){let[t,n,r]=fp(e),i=!1,a=new Promise(e=>{t.aborted?e():t.addEventListener(`abort`,()=>e())});return a.then(()=>{var n,r;let a=e.req.message[Symbol.asyncIterator]();if(!i){let e=q.from(J(t),z.Canceled);(n=a.throw)==null||n.call(a,e).catch(()=>{})}(r=a.return)==null||r.call(a).catch(()=>{})}),cp(async r=>{let o=await e.next(r),s=o.message[Symbol.asyncIterator]();return a.then(()=>s.return?.call(s).catch(()=>{})),Object.assign(Object.assign({},o),{message:{[Symbol.asyncIterator]:()=>({next:async()=>{let e=t.aborted?void 0:await function(e,t,n){return new Promise((r,i)=>{let a=()=>r(n());t.aborted?a():t.addEventListener(`abort`,a),e.finally(()=>t.removeEventListener(`abort`,a)).then(r,i)})}(s.next(),t,()=>void 0);return e===void 0?i?{done:!0,value:void 0}:n(J(t)):e}})}})},e.interceptors)(Object.assign(Object.assign({},e.req),{message:function(e,t){function n(t){return t.done===!0?t:{done:t.done,value:sp(e,t.value)}}return{[Symbol.asyncIterator](){let e=t[Symbol.asyncIterator](),r={next:()=>e.next().then(n)};return e.throw!==void 0&&(r.throw=t=>e.throw(t).then(n)),e.return!==void 0&&(r.return=t=>e.return(t).then(n)),r}}}(e.req.method.input,e.req.message),signal:t})).then(e=>{let o=e.message[Symbol.asyncIterator](),s=a.then(async()=>{try{for(;(await o.next()).done!==!0;);}catch{}});return Object.assign(Object.assign({},e),{message:{[Symbol.asyncIterator]:()=>({async next(){if(t.aborted)return await s,i?{done:!0,value:void 0}:n(J(t));try{let e=await o.next();return e.done===!0&&(i=!0,r()),e}catch(e){return n(e)}},async return(e){return t.aborted||(i=!0,r()),await s,{done:!0,value:e}},async throw(e){if(i)throw q.from(e);try{return await n(e)}finally{await s}}})}})},n)}({interceptors:e.interceptors,signal:r,timeoutMs:i,req:{stream:!0,service:n.parent,method:n,requestMethod:`POST`,url:op(e.baseUrl,n),header:mp(t,i,a,!1),contextValues:s??ep(),message:o},next:async t=>{let n=await(e.fetch??globalThis.fetch)(t.url,Object.assign(Object.assign({},_p),{method:t.requestMethod,headers:t.header,signal:t.signal,body:await u(t.message)})),{foundStatus:r,headerError:i}=hp(n.status,n.headers);if(i!=null)throw i;if(!n.body)throw`missing response body`;let a=new Headers;return Object.assign(Object.assign({},t),{header:n.headers,trailer:a,message:function(e,t,n,r,i){return gp(this,arguments,function*(){let i=mf(e).getReader(),a=!1;for(;;){let e=yield X(i.read());if(e.done)break;let{flags:o,data:s}=e.value,c=(o&128)==128;if(t&&!(c&&tp(s).keys().next().done===!0))throw`extra data for trailers-only`;if(c){if(a)throw`extra trailer`;a=!0;let e=tp(s);pp(e,r),e.forEach((e,t)=>n.set(t,e))}else{if(a)throw`extra message`;yield yield X(l(s))}}if(!t&&!a)throw`missing trailer`})}(n.body,r,a,n.headers,t.signal)})}})}}}({baseUrl:`/`});async function rm(e,t){return(await nm.unary(e,void 0,em,tm,t)).message}function im(e){let{cause:t,rawMessage:n}=q.from(e);return t instanceof TypeError?"cannot reach `twinrail web`: check that it is running":n===`missing trailer`?`the connection to the directors was lost`:n}function am(e){return new Promise(t=>setTimeout(t,e))}var om=new Intl.Collator(`en`,{numeric:!0}),sm=new Intl.NumberFormat(`en`),cm=new Intl.DateTimeFormat(void 0,{dateStyle:`medium`,timeStyle:`medium`,hourCycle:`h23`});function lm(e,t){return om.compare(e.name,t.name)}function um(e){return e.split(`/`).filter((e,t)=>t%2==1).join(`/`)||e}function dm(e){return e.slice(e.lastIndexOf(`/`)+1)}function fm(e,t){return`${sm.format(e)} ${t}${e===1?``:`s`}`}function pm(e){return/^v[A-Z]/.test(e)?e:e.charAt(0).toUpperCase()+e.slice(1)}var mm=/^(an|the|there|this|no|cannot|server|director|profile|service|mount|rail|pool|access list) /;function hm(e){return mm.test(e)?pm(e):e}function gm(e){let t=/^[a-z]+[ ,]/.test(e)?pm(e):e;return/[^.?!]$/.test(e)?`${t}.`:t}function _m(e=`unknown`){return e===`UNSPECIFIED`?`unknown`:e.toLowerCase().replaceAll(`_`,` `)}function eh(e,t,n){let r=Math.max(n.findLastIndex((n,r)=>e>=t**r),0);return`${Number((e/t**r).toPrecision(3))}\xA0${n[r]}`}function th(e=0){return eh(Number(e),1e3,[`b/s`,`kb/s`,`Mb/s`,`Gb/s`,`Tb/s`])}function nh(e){return e?e<1e3?`${e}\xA0Mb/s`:`${e/1e3}\xA0Gb/s`:``}function rh(e){return eh(Number(e),1024,[`B`,`KiB`,`MiB`,`GiB`,`TiB`,`PiB`])}function ih(e){let t=Math.floor(e/6e4),n=Math.floor(t/60);return n>=48?fm(Math.floor(n/24),`day`):n>0?`${n}\xA0h ${t%60}\xA0min`:t>=2?`${t}\xA0min`:eh(e,1e3,[`ms`,`s`])}function ah(e,t){return e?ih(Math.max((t?ic(t):Date.now())-ic(e),0)):``}function oh(e){return e?cm.format(function(e){return new Date(ic(e))}(e)):``}function sh(e){return Object.entries(e).map(([e,t])=>`${e}=${t}`).join(`, `)}var Z=n(btoa(`
twinrail/v1/reason.proto\vtwinrail.v1"<
\x07Problem#
reason (2.twinrail.v1.Reason\f
text (	*%
Reason
REASON_UNSPECIFIED\0
REASON_UNKNOWN
REASON_SERVER_OFFLINEd
REASON_AGENT_NOT_ATTACHEDe
REASON_PATH_DOWNf
REASON_RAIL_MISROUTEDg$
 REASON_OLD_NAME_IN_CONFIGURATIONh
REASON_TIMING_OVERRIDDENi
REASON_AGENT_INSECUREj
REASON_SERVER_COPIEDk
\x1BREASON_STATE_DIR_UNWRITABLEl
REASON_DEVICE_DAEMON_HUNGm!
REASON_DEVICE_DAEMON_OUTDATEDn
REASON_CLOCK_SKEWo
\x1BREASON_DIRECTOR_UNREACHABLEp\x1B
REASON_NOT_BOOTSTRAPPEDq
REASON_NOT_JOINEDr
REASON_CA_MISMATCHs
\x1BREASON_RAIL_ADDRESS_MISSINGt\x1B
REASON_PATH_MTU_TOO_LOWu
REASON_LAN_MTU_TOO_LOWv 
REASON_LAN_PORT_FILTERS_MACSw
\x1BREASON_LAN_PORT_HAS_ADDRESSx\x1B
REASON_VLAN_UNREACHABLEy\x1B
REASON_VLAN_MTU_TOO_LOWz
REASON_VLAN_PROBE_FAILED{
REASON_QOS_FOREIGN_QDISC~\x1B
REASON_QOS_SETUP_FAILED
REASON_QOS_SPEED_UNKNOWN
REASON_QOS_RDMA_RAIL&
!REASON_QOS_DEVICE_DAEMON_OUTDATED
REASON_SETTINGS_PENDING
REASON_SHUTTING_DOWN
REASON_DEVICE_NOT_REPORTEDÈ
REASON_DEVICE_NAME_TAKENÉ
REASON_DEVICE_FAILEDÊ
REASON_LINK_DOWNË
REASON_WRONG_MACÌ
REASON_NO_HOMEÍ
REASON_HOME_NOT_READYÎ
REASON_SAN_SESSION_FAILEDÏ 
\x1BREASON_LUN_DISCOVERY_FAILEDÐ
REASON_LUN_MISSINGÑ
REASON_LUN_UNUSABLEÒ
REASON_LUN_EXPORT_FAILEDÓ
REASON_GUARANTEE_SUSPENDEDÜ\x1B
REASON_ADAPTER_REMOVED¬
REASON_VNIC_CHANGED­
REASON_LUNS_REMOVED®
REASON_SAN_LOGIN_CHANGED¯
REASON_LAN_PORT_CHANGED°
REASON_LAN_PORT_UNUSABLE±\x1B
REASON_ADDRESS_CHANGED²
REASON_DISK_MOUNTED³
REASON_DISK_IN_USE´
REASON_DISK_USE_UNKNOWNµ
REASON_DISK_FLUSHING¶
REASON_DISK_FLUSH_FAILED·
REASON_APPLICATION_STOPPED¸
REASON_APPLICATION_UNKNOWN
REASON_APPLICATION_IN_USE
REASON_ADDRESS_FAILED
REASON_NO_FILE_SYSTEM
REASON_MOUNT_FAILED
REASON_SERVICE_FAILED
REASON_STOP_FAILED
REASON_UNMOUNT_FAILED
REASON_MOVE_CANCELLED
REASON_NO_SPARE!
REASON_TOO_MANY_SERVERS_LOST
REASON_VM_RUNNING
REASON_LIVE_MOVE_PREPARED
REASON_NO_PERMIT\x1B
REASON_DISK_HAS_WRITER
REASON_DISK_SHARED\x1B
REASON_DISK_UNREADABLE\xA0
REASON_DISK_HAS_OTHER_DATA¡
REASON_ADDRESS_IN_USE¢
REASON_UNIT_UNMANAGED£\x1B
REASON_WATCHDOG_FAILED¤
REASON_CLAIM_PENDING¥
REASON_CHECK_FAILED¦
REASON_FILE_SYSTEM_FAILED§
REASON_RECOVERY_EXHAUSTED¨
REASON_SERVICE_UNMONITORED© 
\x1BREASON_APPLICATION_UNUSABLEª
REASON_NOT_APART«
REASON_MAINTENANCE¬ 
\x1BREASON_REPLACEMENT_WITHHELD­
REASON_VOLUME_CHANGED®
REASON_CHECK_UNUSABLE¯
REASON_WAITING_FOR_PROFILE°#
REASON_FILE_SYSTEM_NEARLY_FULL±
REASON_FILE_SYSTEM_FULL²!
REASON_APPLICATION_RECOVERED³
REASON_FILES_DIFFER´!
REASON_CONNECTIONS_UNSTEEREDµ
REASON_FILE_SYSTEM_DAMAGED¶
REASON_FILE_SYSTEM_BLOCKED·
REASON_GATEWAY_SILENT¸
REASON_NO_QUORUMô
REASON_QUORUM_AT_RISKõ
REASON_NO_LEASEö
REASON_VOTE_REFUSED÷\x1B
REASON_DIRECTOR_BEHINDø\x1B
REASON_STORE_DISK_FULLù
REASON_DIRECTOR_DRAINEDú
REASON_CLUSTER_OPENû
REASON_UPGRADE_UNFINALIZEDü
REASON_CA_EXPIRESý"
REASON_CA_ROTATION_UNFINISHEDÎ
REASON_RAIL_DOWNþ
REASON_UPLINK_DOWNÿ
REASON_NO_SUCCESSOR
REASON_DISK_STALLED
REASON_DISK_ERRORS
REASON_PROFILE_UNAVAILABLE
REASON_POOL_EXHAUSTED
REASON_TASK_FAILED
REASON_TASK_TIMED_OUT
REASON_TASK_CANCELLED
REASON_WEBHOOK_FAILED
REASON_WAITING_FOR_GRACE
REASON_SAN_PORT_WARNING
REASON_RDMA_FAILED
REASON_NO_LEASE_GATE
REASON_PATH_DEGRADED
REASON_PORT_BLOCKED\x1B
REASON_UPLINK_DEGRADED"
REASON_ARRAY_REFUSES_DIRECTOR\x1B
REASON_TRAFFIC_BLOCKED
REASON_TOKEN_EXPIRES
REASON_LAN_PORT_BOND_MODE
REASON_BACKUP_FAILED
REASON_NO_UPLINKS\x1B
REASON_ADDRESS_CLAIMED\x1B
REASON_SUBNET_CONFLICT\x1B
REASON_CLUSTER_STOPPED
REASON_REBOOT_FAILED
REASON_DISK_SLOW
REASON_LUN_SKIPPED
REASON_PREEMPTED
REASON_DRIVER_FAILED°
REASON_ARRAY_FULL±
REASON_VOLUME_PENDING²
REASON_FREEZE_FAILED³
REASON_FILE_SYSTEM_GROWING´!
REASON_FILE_SYSTEM_NOT_GROWNµ
REASON_DATA_DELETED¶
REASON_VOLUME_KEPT·
REASON_VOLUME_MISSING¸
REASON_ADAPTER_STAYSØ
REASON_TARGET_UNKNOWNÙ"
REASON_ADDRESS_IN_RAIL_SUBNETÚ
REASON_DIRECTOR_REMOVEDÛ
REASON_POWER_UNVERIFIEDÜ
REASON_ADDRESS_IS_GATEWAYÝ
REASON_COVER_ENDEDÞ 
\x1BREASON_MEMORY_OVERCOMMITTEDß
REASON_SAME_MACHINEà
REASON_REPLIES_DENIEDá
REASON_GRACE_REDUCEDâ
REASON_BANDWIDTH_REDUCEDã\x1B
REASON_LIMITS_LOOSENEDä
REASON_PREFIX_KEPTå
REASON_OTHER_SOURCEæB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`)),ch=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.UNKNOWN=1]=`UNKNOWN`,e[e.SERVER_OFFLINE=100]=`SERVER_OFFLINE`,e[e.AGENT_NOT_ATTACHED=101]=`AGENT_NOT_ATTACHED`,e[e.PATH_DOWN=102]=`PATH_DOWN`,e[e.RAIL_MISROUTED=103]=`RAIL_MISROUTED`,e[e.OLD_NAME_IN_CONFIGURATION=104]=`OLD_NAME_IN_CONFIGURATION`,e[e.TIMING_OVERRIDDEN=105]=`TIMING_OVERRIDDEN`,e[e.AGENT_INSECURE=106]=`AGENT_INSECURE`,e[e.SERVER_COPIED=107]=`SERVER_COPIED`,e[e.STATE_DIR_UNWRITABLE=108]=`STATE_DIR_UNWRITABLE`,e[e.DEVICE_DAEMON_HUNG=109]=`DEVICE_DAEMON_HUNG`,e[e.DEVICE_DAEMON_OUTDATED=110]=`DEVICE_DAEMON_OUTDATED`,e[e.CLOCK_SKEW=111]=`CLOCK_SKEW`,e[e.DIRECTOR_UNREACHABLE=112]=`DIRECTOR_UNREACHABLE`,e[e.NOT_BOOTSTRAPPED=113]=`NOT_BOOTSTRAPPED`,e[e.NOT_JOINED=114]=`NOT_JOINED`,e[e.CA_MISMATCH=115]=`CA_MISMATCH`,e[e.RAIL_ADDRESS_MISSING=116]=`RAIL_ADDRESS_MISSING`,e[e.PATH_MTU_TOO_LOW=117]=`PATH_MTU_TOO_LOW`,e[e.LAN_MTU_TOO_LOW=118]=`LAN_MTU_TOO_LOW`,e[e.LAN_PORT_FILTERS_MACS=119]=`LAN_PORT_FILTERS_MACS`,e[e.LAN_PORT_HAS_ADDRESS=120]=`LAN_PORT_HAS_ADDRESS`,e[e.VLAN_UNREACHABLE=121]=`VLAN_UNREACHABLE`,e[e.VLAN_MTU_TOO_LOW=122]=`VLAN_MTU_TOO_LOW`,e[e.VLAN_PROBE_FAILED=123]=`VLAN_PROBE_FAILED`,e[e.QOS_FOREIGN_QDISC=126]=`QOS_FOREIGN_QDISC`,e[e.QOS_SETUP_FAILED=127]=`QOS_SETUP_FAILED`,e[e.QOS_SPEED_UNKNOWN=128]=`QOS_SPEED_UNKNOWN`,e[e.QOS_RDMA_RAIL=129]=`QOS_RDMA_RAIL`,e[e.QOS_DEVICE_DAEMON_OUTDATED=130]=`QOS_DEVICE_DAEMON_OUTDATED`,e[e.SETTINGS_PENDING=140]=`SETTINGS_PENDING`,e[e.SHUTTING_DOWN=141]=`SHUTTING_DOWN`,e[e.DEVICE_NOT_REPORTED=200]=`DEVICE_NOT_REPORTED`,e[e.DEVICE_NAME_TAKEN=201]=`DEVICE_NAME_TAKEN`,e[e.DEVICE_FAILED=202]=`DEVICE_FAILED`,e[e.LINK_DOWN=203]=`LINK_DOWN`,e[e.WRONG_MAC=204]=`WRONG_MAC`,e[e.NO_HOME=205]=`NO_HOME`,e[e.HOME_NOT_READY=206]=`HOME_NOT_READY`,e[e.SAN_SESSION_FAILED=207]=`SAN_SESSION_FAILED`,e[e.LUN_DISCOVERY_FAILED=208]=`LUN_DISCOVERY_FAILED`,e[e.LUN_MISSING=209]=`LUN_MISSING`,e[e.LUN_UNUSABLE=210]=`LUN_UNUSABLE`,e[e.LUN_EXPORT_FAILED=211]=`LUN_EXPORT_FAILED`,e[e.GUARANTEE_SUSPENDED=220]=`GUARANTEE_SUSPENDED`,e[e.ADAPTER_REMOVED=300]=`ADAPTER_REMOVED`,e[e.VNIC_CHANGED=301]=`VNIC_CHANGED`,e[e.LUNS_REMOVED=302]=`LUNS_REMOVED`,e[e.SAN_LOGIN_CHANGED=303]=`SAN_LOGIN_CHANGED`,e[e.LAN_PORT_CHANGED=304]=`LAN_PORT_CHANGED`,e[e.LAN_PORT_UNUSABLE=305]=`LAN_PORT_UNUSABLE`,e[e.ADDRESS_CHANGED=306]=`ADDRESS_CHANGED`,e[e.DISK_MOUNTED=307]=`DISK_MOUNTED`,e[e.DISK_IN_USE=308]=`DISK_IN_USE`,e[e.DISK_USE_UNKNOWN=309]=`DISK_USE_UNKNOWN`,e[e.DISK_FLUSHING=310]=`DISK_FLUSHING`,e[e.DISK_FLUSH_FAILED=311]=`DISK_FLUSH_FAILED`,e[e.APPLICATION_STOPPED=312]=`APPLICATION_STOPPED`,e[e.APPLICATION_UNKNOWN=400]=`APPLICATION_UNKNOWN`,e[e.APPLICATION_IN_USE=401]=`APPLICATION_IN_USE`,e[e.ADDRESS_FAILED=402]=`ADDRESS_FAILED`,e[e.NO_FILE_SYSTEM=403]=`NO_FILE_SYSTEM`,e[e.MOUNT_FAILED=404]=`MOUNT_FAILED`,e[e.SERVICE_FAILED=405]=`SERVICE_FAILED`,e[e.STOP_FAILED=406]=`STOP_FAILED`,e[e.UNMOUNT_FAILED=407]=`UNMOUNT_FAILED`,e[e.MOVE_CANCELLED=408]=`MOVE_CANCELLED`,e[e.NO_SPARE=409]=`NO_SPARE`,e[e.TOO_MANY_SERVERS_LOST=410]=`TOO_MANY_SERVERS_LOST`,e[e.VM_RUNNING=411]=`VM_RUNNING`,e[e.LIVE_MOVE_PREPARED=412]=`LIVE_MOVE_PREPARED`,e[e.NO_PERMIT=413]=`NO_PERMIT`,e[e.DISK_HAS_WRITER=414]=`DISK_HAS_WRITER`,e[e.DISK_SHARED=415]=`DISK_SHARED`,e[e.DISK_UNREADABLE=416]=`DISK_UNREADABLE`,e[e.DISK_HAS_OTHER_DATA=417]=`DISK_HAS_OTHER_DATA`,e[e.ADDRESS_IN_USE=418]=`ADDRESS_IN_USE`,e[e.UNIT_UNMANAGED=419]=`UNIT_UNMANAGED`,e[e.WATCHDOG_FAILED=420]=`WATCHDOG_FAILED`,e[e.CLAIM_PENDING=421]=`CLAIM_PENDING`,e[e.CHECK_FAILED=422]=`CHECK_FAILED`,e[e.FILE_SYSTEM_FAILED=423]=`FILE_SYSTEM_FAILED`,e[e.RECOVERY_EXHAUSTED=424]=`RECOVERY_EXHAUSTED`,e[e.SERVICE_UNMONITORED=425]=`SERVICE_UNMONITORED`,e[e.APPLICATION_UNUSABLE=426]=`APPLICATION_UNUSABLE`,e[e.NOT_APART=427]=`NOT_APART`,e[e.MAINTENANCE=428]=`MAINTENANCE`,e[e.REPLACEMENT_WITHHELD=429]=`REPLACEMENT_WITHHELD`,e[e.VOLUME_CHANGED=430]=`VOLUME_CHANGED`,e[e.CHECK_UNUSABLE=431]=`CHECK_UNUSABLE`,e[e.WAITING_FOR_PROFILE=432]=`WAITING_FOR_PROFILE`,e[e.FILE_SYSTEM_NEARLY_FULL=433]=`FILE_SYSTEM_NEARLY_FULL`,e[e.FILE_SYSTEM_FULL=434]=`FILE_SYSTEM_FULL`,e[e.APPLICATION_RECOVERED=435]=`APPLICATION_RECOVERED`,e[e.FILES_DIFFER=436]=`FILES_DIFFER`,e[e.CONNECTIONS_UNSTEERED=437]=`CONNECTIONS_UNSTEERED`,e[e.FILE_SYSTEM_DAMAGED=438]=`FILE_SYSTEM_DAMAGED`,e[e.FILE_SYSTEM_BLOCKED=439]=`FILE_SYSTEM_BLOCKED`,e[e.GATEWAY_SILENT=440]=`GATEWAY_SILENT`,e[e.NO_QUORUM=500]=`NO_QUORUM`,e[e.QUORUM_AT_RISK=501]=`QUORUM_AT_RISK`,e[e.NO_LEASE=502]=`NO_LEASE`,e[e.VOTE_REFUSED=503]=`VOTE_REFUSED`,e[e.DIRECTOR_BEHIND=504]=`DIRECTOR_BEHIND`,e[e.STORE_DISK_FULL=505]=`STORE_DISK_FULL`,e[e.DIRECTOR_DRAINED=506]=`DIRECTOR_DRAINED`,e[e.CLUSTER_OPEN=507]=`CLUSTER_OPEN`,e[e.UPGRADE_UNFINALIZED=508]=`UPGRADE_UNFINALIZED`,e[e.CA_EXPIRES=509]=`CA_EXPIRES`,e[e.CA_ROTATION_UNFINISHED=590]=`CA_ROTATION_UNFINISHED`,e[e.RAIL_DOWN=510]=`RAIL_DOWN`,e[e.UPLINK_DOWN=511]=`UPLINK_DOWN`,e[e.NO_SUCCESSOR=512]=`NO_SUCCESSOR`,e[e.DISK_STALLED=513]=`DISK_STALLED`,e[e.DISK_ERRORS=514]=`DISK_ERRORS`,e[e.PROFILE_UNAVAILABLE=515]=`PROFILE_UNAVAILABLE`,e[e.POOL_EXHAUSTED=516]=`POOL_EXHAUSTED`,e[e.TASK_FAILED=517]=`TASK_FAILED`,e[e.TASK_TIMED_OUT=518]=`TASK_TIMED_OUT`,e[e.TASK_CANCELLED=519]=`TASK_CANCELLED`,e[e.WEBHOOK_FAILED=520]=`WEBHOOK_FAILED`,e[e.WAITING_FOR_GRACE=521]=`WAITING_FOR_GRACE`,e[e.SAN_PORT_WARNING=522]=`SAN_PORT_WARNING`,e[e.RDMA_FAILED=523]=`RDMA_FAILED`,e[e.NO_LEASE_GATE=524]=`NO_LEASE_GATE`,e[e.PATH_DEGRADED=525]=`PATH_DEGRADED`,e[e.PORT_BLOCKED=526]=`PORT_BLOCKED`,e[e.UPLINK_DEGRADED=527]=`UPLINK_DEGRADED`,e[e.ARRAY_REFUSES_DIRECTOR=528]=`ARRAY_REFUSES_DIRECTOR`,e[e.TRAFFIC_BLOCKED=529]=`TRAFFIC_BLOCKED`,e[e.TOKEN_EXPIRES=530]=`TOKEN_EXPIRES`,e[e.LAN_PORT_BOND_MODE=531]=`LAN_PORT_BOND_MODE`,e[e.BACKUP_FAILED=532]=`BACKUP_FAILED`,e[e.NO_UPLINKS=533]=`NO_UPLINKS`,e[e.ADDRESS_CLAIMED=534]=`ADDRESS_CLAIMED`,e[e.SUBNET_CONFLICT=535]=`SUBNET_CONFLICT`,e[e.CLUSTER_STOPPED=536]=`CLUSTER_STOPPED`,e[e.REBOOT_FAILED=537]=`REBOOT_FAILED`,e[e.DISK_SLOW=538]=`DISK_SLOW`,e[e.LUN_SKIPPED=539]=`LUN_SKIPPED`,e[e.PREEMPTED=540]=`PREEMPTED`,e[e.DRIVER_FAILED=560]=`DRIVER_FAILED`,e[e.ARRAY_FULL=561]=`ARRAY_FULL`,e[e.VOLUME_PENDING=562]=`VOLUME_PENDING`,e[e.FREEZE_FAILED=563]=`FREEZE_FAILED`,e[e.FILE_SYSTEM_GROWING=564]=`FILE_SYSTEM_GROWING`,e[e.FILE_SYSTEM_NOT_GROWN=565]=`FILE_SYSTEM_NOT_GROWN`,e[e.DATA_DELETED=566]=`DATA_DELETED`,e[e.VOLUME_KEPT=567]=`VOLUME_KEPT`,e[e.VOLUME_MISSING=568]=`VOLUME_MISSING`,e[e.ADAPTER_STAYS=600]=`ADAPTER_STAYS`,e[e.TARGET_UNKNOWN=601]=`TARGET_UNKNOWN`,e[e.ADDRESS_IN_RAIL_SUBNET=602]=`ADDRESS_IN_RAIL_SUBNET`,e[e.DIRECTOR_REMOVED=603]=`DIRECTOR_REMOVED`,e[e.POWER_UNVERIFIED=604]=`POWER_UNVERIFIED`,e[e.ADDRESS_IS_GATEWAY=605]=`ADDRESS_IS_GATEWAY`,e[e.COVER_ENDED=606]=`COVER_ENDED`,e[e.MEMORY_OVERCOMMITTED=607]=`MEMORY_OVERCOMMITTED`,e[e.SAME_MACHINE=608]=`SAME_MACHINE`,e[e.REPLIES_DENIED=609]=`REPLIES_DENIED`,e[e.GRACE_REDUCED=610]=`GRACE_REDUCED`,e[e.BANDWIDTH_REDUCED=611]=`BANDWIDTH_REDUCED`,e[e.LIMITS_LOOSENED=612]=`LIMITS_LOOSENED`,e[e.PREFIX_KEPT=613]=`PREFIX_KEPT`,e[e.OTHER_SOURCE=614]=`OTHER_SOURCE`,e}({}),Q=n(btoa(`
google/api/field_behavior.proto
google.api*¶
\rFieldBehavior
FIELD_BEHAVIOR_UNSPECIFIED\0\f
\bOPTIONAL\f
\bREQUIRED
\vOUTPUT_ONLY

INPUT_ONLY\r
	IMMUTABLE
UNORDERED_LIST
NON_EMPTY_DEFAULT\x07

IDENTIFIER\b:\`
field_behavior.google.protobuf.FieldOptions\b (2.google.api.FieldBehaviorR\rfieldBehaviorBp
com.google.apiBFieldBehaviorProtoPZAgoogle.golang.org/genproto/googleapis/api/annotations;annotations¢GAPIbproto3`),[t]),lh=n(btoa(`
!twinrail/v1/adapter_traffic.proto\vtwinrail.v1"¯
AdapterTraffic
\x07adapter (	

adapter_id (\r
server (	
\bdirector (	&
\vfrom_server (\v2.twinrail.v1.Flow$
	to_server (\v2.twinrail.v1.Flow
\bmin_mbps\x07 (\r
\bmax_mbps\b (\r*
\fnot_enforced	 (\v2.twinrail.v1.Problem
server_queue_drops
 (
director_queue_drops\v ("L
Flow
bits_per_second (+

bottleneck (2.twinrail.v1.Bottleneck*

Bottleneck
BOTTLENECK_UNSPECIFIED\0
BOTTLENECK_MAXIMUM
BOTTLENECK_SERVER_RAIL
BOTTLENECK_DIRECTOR_RAIL
BOTTLENECK_LAN_PORTB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Z]),uh=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.MAXIMUM=1]=`MAXIMUM`,e[e.SERVER_RAIL=2]=`SERVER_RAIL`,e[e.DIRECTOR_RAIL=3]=`DIRECTOR_RAIL`,e[e.LAN_PORT=4]=`LAN_PORT`,e}({}),$=n(btoa(`
twinrail/v1/common.proto\vtwinrail.v1"â
\x07Outcome
\brevision (
\rvalidate_only (\b
\breplayed (\b$
\x07effects (\v2.twinrail.v1.Effect,
\vdisruptions (\v2.twinrail.v1.Disruption
\x07pending (\b\f
task\x07 (	)
\bwarnings\b (\v2.twinrail.v1.Disruption"c

Disruption
\bresource (	#
reason (2.twinrail.v1.Reason\f
text (	
\bblocking (\b"
Effect
\bresource (	'
change (2.twinrail.v1.ChangeType\r
field (	
before (	H\0
after (	HB	
\x07_beforeB\b
_after"%
\rRailAddresses	
a (		
b (	"
Vlan*
native (\v2.twinrail.v1.Vlan.NativeH\0
access (\rH\0(
trunk (\v2.twinrail.v1.Vlan.TrunkH\0\b
Native
Trunk\r
vlans (\rB
mode"÷
Device'
state (2.twinrail.v1.DeviceState
\x07problem (	\f
name (	%
\x07carrier (\v2.twinrail.v1.Carrier#
reason (2.twinrail.v1.Reason
wrong_mac_frames (
wrong_vlan_frames\x07 (,
\x07traffic (\v2\x1B.twinrail.v1.AdapterTraffic&
\bwarnings\b (\v2.twinrail.v1.Problem/
guarantee_problem\f (\v2.twinrail.v1.Problem8
restricted_frames (\v2.twinrail.v1.RestrictedFrames.
\frule_matches (\v2.twinrail.v1.RuleMatches3
lan_restrictions (\v2.twinrail.v1.Restrictions"f
\fRestrictions
enforce_addresses (\b
allowed_sources (	\r
peers (	
\vaccess_list (	"~
RestrictedFrames
\rwrong_address (
router_message (

not_a_peer (
\vaccess_list (

unparsable ("@
\vRuleMatches
\vaccess_list (	\f
rule (	
frames ("
\x07Carrier&
kind (2.twinrail.v1.CarrierKind
reason (	
	successor (	
fragmented_frames (
rail_mtu_needed (\r"v

ServerPath
\bdirector (	
rail (2.twinrail.v1.Rail

up (\b)
\x07quality (\v2.twinrail.v1.PathQuality"
\vPathQuality
\freceive_loss (
	send_loss (-

round_trip (\v2.google.protobuf.Duration$
link (2.twinrail.v1.PathGrade,
\fcontrol_port (2.twinrail.v1.PathGrade)
	disk_port (2.twinrail.v1.PathGrade+
\vtunnel_port\x07 (2.twinrail.v1.PathGrade"N
Home
\bdirector (	\r
epoch (

successors (	
	fallbacks (	"d
\rLinkBandwidth

speed_mbps (\rBàA
reservable_mbps (\rBàA
guaranteed_mbps (\rBàA*t

ChangeType\x1B
CHANGE_TYPE_UNSPECIFIED\0
CHANGE_TYPE_CREATED
CHANGE_TYPE_UPDATED
CHANGE_TYPE_DELETED*4
Rail
RAIL_UNSPECIFIED\0

RAIL_A

RAIL_B*
\bSecurity
SECURITY_UNSPECIFIED\0
\rSECURITY_OPEN
SECURITY_OPEN_ON_PURPOSE
SECURITY_ACCEPTS_OPEN
SECURITY_SECURE*a
\vCarrierKind
CARRIER_KIND_UNSPECIFIED\0
CARRIER_KIND_KERNEL\x1B
CARRIER_KIND_USER_SPACE*
\vDeviceState
DEVICE_STATE_UNSPECIFIED\0
DEVICE_STATE_PENDING
DEVICE_STATE_UP
DEVICE_STATE_FAILED
DEVICE_STATE_DOWN*
\vServerState
SERVER_STATE_UNSPECIFIED\0
SERVER_STATE_UNCLAIMED
SERVER_STATE_ONLINE
SERVER_STATE_DEGRADED
SERVER_STATE_OFFLINE*
	PathGrade
PATH_GRADE_UNSPECIFIED\0
PATH_GRADE_GOOD
PATH_GRADE_RECOVERING
PATH_GRADE_MARGINAL
PATH_GRADE_POOR
PATH_GRADE_BLOCKEDB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,H,lh,Z]),dh=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.CREATED=1]=`CREATED`,e[e.UPDATED=2]=`UPDATED`,e[e.DELETED=3]=`DELETED`,e}({}),fh=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.A=1]=`A`,e[e.B=2]=`B`,e}({}),ph=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.KERNEL=1]=`KERNEL`,e[e.USER_SPACE=2]=`USER_SPACE`,e}({}),mh=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.PENDING=1]=`PENDING`,e[e.UP=2]=`UP`,e[e.FAILED=3]=`FAILED`,e[e.DOWN=4]=`DOWN`,e}({}),hh=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.UNCLAIMED=1]=`UNCLAIMED`,e[e.ONLINE=2]=`ONLINE`,e[e.DEGRADED=3]=`DEGRADED`,e[e.OFFLINE=4]=`OFFLINE`,e}({}),gh=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.GOOD=1]=`GOOD`,e[e.RECOVERING=2]=`RECOVERING`,e[e.MARGINAL=3]=`MARGINAL`,e[e.POOR=4]=`POOR`,e[e.BLOCKED=5]=`BLOCKED`,e}({}),_h=n(btoa(`
twinrail/v1/vhba.proto\vtwinrail.v1"
Vhba\f
name (	

adapter_id (\rBàA
wwpn (	BàA
wwnn (	BàA
\bwwn_pool (	H\0,

fixed_wwns (\v2.twinrail.v1.FixedWwnsH\0\v
san\x07 (	

qos_policy\b (	$
home	 (\v2.twinrail.v1.HomeBàA
etag (	BàA(
device( (\v2.twinrail.v1.DeviceBàA
\blun_mask (\r
\bboot_lun (\rH.
\x07session  (\v2.twinrail.v1.VhbaSessionBàA'
luns! (\v2.twinrail.v1.VhbaLunBàA(
path" (\v2.twinrail.v1.VhbaPathBàA\x1B
initiator_name# (	BàA
\vshared_luns$ (\rB\f

wwn_sourceB\v
	_boot_lun"Â
\vVhbaSession
\bdirector (	\r
phase (	
\bphase_ms (
\x07problem (	
target (	\f
luns (\r
logins\x07 (
\rsessions_lost\b (
\bcommands	 (
\vread_octets
 (
written_octets\v (\f
held\f (&
phases\r (\v2.twinrail.v1.PhaseTime#
reason (2.twinrail.v1.Reason
\bwarnings (	"&
	PhaseTime\r
phase (	

ms ("í
\x07VhbaLun\v
lun (\r
octets (
\fblock_length (\r
\x07product (	
	read_only (\b
export (	
device\x07 (	
\x07problem\b (	#
reason	 (2.twinrail.v1.Reason
writer
 (\b
shared\v (\b
\rlacks_discard\f (\b"÷
\bVhbaPath
\bdirector (	\f
rail (	
\x07refusal (	\f
held (
\bcommands (
\vread_octets (
written_octets\x07 (
\breplayed\b (
errors	 (#
reason
 (2.twinrail.v1.Reason
\bstand_in\v (\b
\frdma_failure\f (	"'
	FixedWwns\f
wwpn (	\f
wwnn (	"[
ListVhbasRequest
parent (	
	page_size (

page_token (	
\bstale_ok (\b"t
ListVhbasResponse 
vhbas (\v2.twinrail.v1.Vhba
next_page_token (	

total_size (
\brevision ("0
GetVhbaRequest\f
name (	
\bstale_ok (\b"
CreateVhbaRequest
parent (	
\x07vhba_id (	
vhba (\v2.twinrail.v1.Vhba\f
etag\r (	

request_id (	
\rvalidate_only (\b"\\
CreateVhbaResponse
vhba (\v2.twinrail.v1.Vhba%
\x07outcome (\v2.twinrail.v1.Outcome"
UpdateVhbaRequest
vhba (\v2.twinrail.v1.Vhba/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b\r
force (\b"\\
UpdateVhbaResponse
vhba (\v2.twinrail.v1.Vhba%
\x07outcome (\v2.twinrail.v1.Outcome"j
RenameVhbaRequest\f
name (	
new_id (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"\\
RenameVhbaResponse
vhba (\v2.twinrail.v1.Vhba%
\x07outcome (\v2.twinrail.v1.Outcome"i
DeleteVhbaRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b\r
force (\b";
DeleteVhbaResponse%
\x07outcome (\v2.twinrail.v1.Outcome"n
MoveVhbaHomeRequest\f
name (	
\bdirector (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"^
MoveVhbaHomeResponse
vhba (\v2.twinrail.v1.Vhba%
\x07outcome (\v2.twinrail.v1.Outcome"!
RescanVhbaRequest\f
name (	"5
RescanVhbaResponse
vhba (\v2.twinrail.v1.Vhba";
TestDuplicateLoginRequest\f
name (	
\bdirector (	";
TestDuplicateLoginResponse
\baccepted (\b\v
hba (	2Û
\vVhbaServiceJ
	ListVhbas.twinrail.v1.ListVhbasRequest.twinrail.v1.ListVhbasResponse9
\x07GetVhba\x1B.twinrail.v1.GetVhbaRequest.twinrail.v1.VhbaM

CreateVhba.twinrail.v1.CreateVhbaRequest.twinrail.v1.CreateVhbaResponseM

UpdateVhba.twinrail.v1.UpdateVhbaRequest.twinrail.v1.UpdateVhbaResponseM

RenameVhba.twinrail.v1.RenameVhbaRequest.twinrail.v1.RenameVhbaResponseM

DeleteVhba.twinrail.v1.DeleteVhbaRequest.twinrail.v1.DeleteVhbaResponseS
\fMoveVhbaHome .twinrail.v1.MoveVhbaHomeRequest!.twinrail.v1.MoveVhbaHomeResponseM

RescanVhba.twinrail.v1.RescanVhbaRequest.twinrail.v1.RescanVhbaResponsee
TestDuplicateLogin&.twinrail.v1.TestDuplicateLoginRequest'.twinrail.v1.TestDuplicateLoginResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,U,$,Z]),eg=Y(_h,0),tg=n(btoa(`
twinrail/v1/application.proto\vtwinrail.v1"
Mount\f
vhba (	\v
lun (\r
	partition (\r
	read_only (\b
\x07options (	\v
raw (\b
format\x07 (	

size_bytes\b ("þ
ApplicationStatus,
state (2.twinrail.v1.ApplicationState+
steps (\v2.twinrail.v1.ApplicationStep
mount_directory (	
\brestarts (\r.
recovery_problem (\v2.twinrail.v1.Problem&
\bwarnings (\v2.twinrail.v1.Problem(
check\x07 (\v2.twinrail.v1.ServiceCheck*
\flast_failure\b (\v2.twinrail.v1.Problem5
last_failure_time	 (\v2.google.protobuf.Timestamp"
\fServiceCheck&
state (2.twinrail.v1.CheckState+
\binterval (\v2.google.protobuf.Duration2
last_pass_time (\v2.google.protobuf.Timestamp"j
\bLogEntry(
time (\v2.google.protobuf.Timestamp&
source (2.twinrail.v1.LogSource\f
text (	"y
ApplicationStep\f
name (	%
state (2.twinrail.v1.StepState

ms (%
\x07problem (\v2.twinrail.v1.Problem"§
\vProfileMove
\x07profile (	\f
from (	

to (	%
state (2.twinrail.v1.MoveState
\vserver_lost (\b.

begin_time (\v2.google.protobuf.Timestamp%
steps\x07 (\v2.twinrail.v1.PhaseTime%
\x07problem\b (\v2.twinrail.v1.Problem\f
live	 (\b%
\x07failure
 (\v2.twinrail.v1.Problem*a
\fOnServerLoss
ON_SERVER_LOSS_UNSPECIFIED\0
ON_SERVER_LOSS_STAY
ON_SERVER_LOSS_SPARE*l
	OnFailure
ON_FAILURE_UNSPECIFIED\0
ON_FAILURE_NOTHING
ON_FAILURE_RESTART
ON_FAILURE_MOVE*

CheckState\x1B
CHECK_STATE_UNSPECIFIED\0
CHECK_STATE_NONE
CHECK_STATE_PASSING
CHECK_STATE_FAILING\x1B
CHECK_STATE_NOT_RUNNING*X
	LogSource
LOG_SOURCE_UNSPECIFIED\0
LOG_SOURCE_TWINRAIL
LOG_SOURCE_SERVICE*Ñ
ApplicationState!
APPLICATION_STATE_UNSPECIFIED\0
APPLICATION_STATE_STARTING
APPLICATION_STATE_RUNNING
APPLICATION_STATE_STOPPING
APPLICATION_STATE_STOPPED
APPLICATION_STATE_FAILED*
	StepState
STEP_STATE_UNSPECIFIED\0
STEP_STATE_WAITING
STEP_STATE_IN_PROGRESS
STEP_STATE_DONE
STEP_STATE_FAILED*\xA0
	MoveState
MOVE_STATE_UNSPECIFIED\0
MOVE_STATE_IN_PROGRESS
MOVE_STATE_RETURNING
MOVE_STATE_DONE
MOVE_STATE_FAILED
MOVE_STATE_STAYED*
ProfilePriority 
PROFILE_PRIORITY_UNSPECIFIED\0
PROFILE_PRIORITY_HIGH\x1B
PROFILE_PRIORITY_NORMAL
PROFILE_PRIORITY_LOWB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[H,r,Z,_h]),ng=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.STAY=1]=`STAY`,e[e.SPARE=2]=`SPARE`,e}({}),rg=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.NOTHING=1]=`NOTHING`,e[e.RESTART=2]=`RESTART`,e[e.MOVE=3]=`MOVE`,e}({}),ig=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.NONE=1]=`NONE`,e[e.PASSING=2]=`PASSING`,e[e.FAILING=3]=`FAILING`,e[e.NOT_RUNNING=4]=`NOT_RUNNING`,e}({}),ag=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.TWINRAIL=1]=`TWINRAIL`,e[e.SERVICE=2]=`SERVICE`,e}({}),og=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.STARTING=1]=`STARTING`,e[e.RUNNING=2]=`RUNNING`,e[e.STOPPING=3]=`STOPPING`,e[e.STOPPED=4]=`STOPPED`,e[e.FAILED=5]=`FAILED`,e}({}),sg=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.IN_PROGRESS=1]=`IN_PROGRESS`,e[e.RETURNING=2]=`RETURNING`,e[e.DONE=3]=`DONE`,e[e.FAILED=4]=`FAILED`,e[e.STAYED=5]=`STAYED`,e}({}),cg=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.HIGH=1]=`HIGH`,e[e.NORMAL=2]=`NORMAL`,e[e.LOW=3]=`LOW`,e}({}),lg=n(btoa(`
twinrail/v1/director.proto\vtwinrail.v1"¡
\bDirector\f
name (	
id (BàA'
role (2.twinrail.v1.DirectorRole,
\vadmin_state (2.twinrail.v1.AdminState)
rails (\v2.twinrail.v1.RailAddresses
\vapi_address (	
\bstore_id\x07 (	BàA
	rail_mbps\b (\r
server	 (	1
labels
 (\v2!.twinrail.v1.Director.LabelsEntry
etag (	BàA4
\vcreate_time (\v2.google.protobuf.TimestampBàA4
\vupdate_time (\v2.google.protobuf.TimestampBàA
\bproblems (	BàA2
problem_details (\v2.twinrail.v1.ProblemBàA
\x07version (	BàA2
	bandwidth\x1B (\v2.twinrail.v1.LinkBandwidthBàA
\rconfirmed_off (\bBàA
\vdescription2 (	-
\vLabelsEntry\v
key (	\r
value (	:8"O
ListDirectorsRequest
	page_size (

page_token (	
\bstale_ok (\b"
ListDirectorsResponse(
	directors (\v2.twinrail.v1.Director
next_page_token (	

total_size (
\brevision ("4
GetDirectorRequest\f
name (	
\bstale_ok (\b"
CreateDirectorRequest
\vdirector_id (	'
\bdirector (\v2.twinrail.v1.Director

request_id (	
\rvalidate_only (\b"h
CreateDirectorResponse'
\bdirector (\v2.twinrail.v1.Director%
\x07outcome (\v2.twinrail.v1.Outcome"
UpdateDirectorRequest'
\bdirector (\v2.twinrail.v1.Director/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b"h
UpdateDirectorResponse'
\bdirector (\v2.twinrail.v1.Director%
\x07outcome (\v2.twinrail.v1.Outcome"n
RenameDirectorRequest\f
name (	
new_id (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"h
RenameDirectorResponse'
\bdirector (\v2.twinrail.v1.Director%
\x07outcome (\v2.twinrail.v1.Outcome"^
DeleteDirectorRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"?
DeleteDirectorResponse%
\x07outcome (\v2.twinrail.v1.Outcome"l
DrainDirectorRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b\r
force (\b"g
DrainDirectorResponse'
\bdirector (\v2.twinrail.v1.Director%
\x07outcome (\v2.twinrail.v1.Outcome"^
ResumeDirectorRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"h
ResumeDirectorResponse'
\bdirector (\v2.twinrail.v1.Director%
\x07outcome (\v2.twinrail.v1.Outcome"O
RestartDirectorRequest\f
name (	
\binstance (	
\rvalidate_only (\b"s
RestartDirectorResponse
running_version (	
installed_version (	
\binstance (	

restarting (\b"T
TransferLeadershipRequest\f
name (	

request_id (	
\rvalidate_only (\b"C
TransferLeadershipResponse%
\x07outcome (\v2.twinrail.v1.Outcome"(
ListDirectorPortsRequest\f
name (	"½
ListDirectorPortsResponse>
	lan_ports (\v2+.twinrail.v1.ListDirectorPortsResponse.Port>
	san_ports (\v2+.twinrail.v1.ListDirectorPortsResponse.Port 
Port\f
port (	

up (\b"c
ConfirmDirectorOffRequest\f
name (	

request_id (	
\rvalidate_only (\b\r
force (\b"C
ConfirmDirectorOffResponse%
\x07outcome (\v2.twinrail.v1.Outcome*{
\fDirectorRole
DIRECTOR_ROLE_UNSPECIFIED\0
DIRECTOR_ROLE_ACTIVE
DIRECTOR_ROLE_SPARE
DIRECTOR_ROLE_WITNESS*[

AdminState\x1B
ADMIN_STATE_UNSPECIFIED\0
ADMIN_STATE_ENABLED
ADMIN_STATE_DRAINED2ß\b
DirectorServiceV
\rListDirectors!.twinrail.v1.ListDirectorsRequest".twinrail.v1.ListDirectorsResponseE
\vGetDirector.twinrail.v1.GetDirectorRequest.twinrail.v1.DirectorY
CreateDirector".twinrail.v1.CreateDirectorRequest#.twinrail.v1.CreateDirectorResponseY
UpdateDirector".twinrail.v1.UpdateDirectorRequest#.twinrail.v1.UpdateDirectorResponseY
RenameDirector".twinrail.v1.RenameDirectorRequest#.twinrail.v1.RenameDirectorResponseY
DeleteDirector".twinrail.v1.DeleteDirectorRequest#.twinrail.v1.DeleteDirectorResponseV
\rDrainDirector!.twinrail.v1.DrainDirectorRequest".twinrail.v1.DrainDirectorResponseY
ResumeDirector".twinrail.v1.ResumeDirectorRequest#.twinrail.v1.ResumeDirectorResponsee
ConfirmDirectorOff&.twinrail.v1.ConfirmDirectorOffRequest'.twinrail.v1.ConfirmDirectorOffResponse\\
RestartDirector#.twinrail.v1.RestartDirectorRequest$.twinrail.v1.RestartDirectorResponsee
TransferLeadership&.twinrail.v1.TransferLeadershipRequest'.twinrail.v1.TransferLeadershipResponseb
ListDirectorPorts%.twinrail.v1.ListDirectorPortsRequest&.twinrail.v1.ListDirectorPortsResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,U,r,$,Z]),ug=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.ACTIVE=1]=`ACTIVE`,e[e.SPARE=2]=`SPARE`,e[e.WITNESS=3]=`WITNESS`,e}({}),dg=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.ENABLED=1]=`ENABLED`,e[e.DRAINED=2]=`DRAINED`,e}({}),fg=Y(lg,0),pg=n(btoa(`
twinrail/v1/power.proto\vtwinrail.v1"£
RebootClusterRequest
\x07servers (	
	directors (	=
labels (\v2-.twinrail.v1.RebootClusterRequest.LabelsEntry/
\fstep_timeout (\v2.google.protobuf.Duration
resume (\b

request_id (	
\rvalidate_only (\b\r
force (\b-
\vLabelsEntry\v
key (	\r
value (	:8"l
RebootClusterResponse%
\x07outcome (\v2.twinrail.v1.Outcome,
\bmachines (\v2.twinrail.v1.PlannedReboot"l
\rPlannedReboot
server (	
\bdirector (	
\bhas_hook (\b'
moves (\v2.twinrail.v1.PlannedMove"?
\vPlannedMove
\x07profile (	
target (	
\x07returns (\b"?
StopClusterRequest

request_id (	
\rvalidate_only (\b"<
StopClusterResponse%
\x07outcome (\v2.twinrail.v1.Outcome"@
StartClusterRequest

request_id (	
\rvalidate_only (\b"=
StartClusterResponse%
\x07outcome (\v2.twinrail.v1.OutcomeB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[H,$]),mg=n(btoa(`
twinrail/v1/problem.proto\vtwinrail.v1"ø
ClusterProblem\f
name (	#
reason (2.twinrail.v1.Reason'
\bseverity (2.twinrail.v1.Severity
\x07subject (	
\bprofiles (	
\badapters (	.

start_time\x07 (\v2.google.protobuf.Timestamp.

clear_time\b (\v2.google.protobuf.Timestamp\f
text	 (	
	next_step
 (	
\voccurrences\v (\r
acknowledged_by\f (	4
acknowledge_time\r (\v2.google.protobuf.Timestamp\f
part (	/
\vworsen_time (\v2.google.protobuf.TimestampC
earlier_occurrences (\v2&.twinrail.v1.ClusterProblem.Occurrencel

Occurrence.

start_time (\v2.google.protobuf.Timestamp.

clear_time (\v2.google.protobuf.Timestamp"e
\vProblemList-
\bproblems (\v2\x1B.twinrail.v1.ClusterProblem
\vcomputed_by (	

incomplete (	"<
ListProblemsRequest
\fwith_cleared (\b
\x07profile (	"=
WatchProblemsRequest
\fwith_cleared (\b
\x07profile (	"f
AcknowledgeProblemRequest\f
name (	
\bwithdraw (\b

request_id (	
\rvalidate_only (\b"C
AcknowledgeProblemResponse%
\x07outcome (\v2.twinrail.v1.Outcome*d
\bSeverity
SEVERITY_UNSPECIFIED\0
\rSEVERITY_INFO
SEVERITY_WARNING
SEVERITY_CRITICAL2
ProblemServiceJ
\fListProblems .twinrail.v1.ListProblemsRequest.twinrail.v1.ProblemListN
\rWatchProblems!.twinrail.v1.WatchProblemsRequest.twinrail.v1.ProblemList0e
AcknowledgeProblem&.twinrail.v1.AcknowledgeProblemRequest'.twinrail.v1.AcknowledgeProblemResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[r,$,Z]),hg=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.INFO=1]=`INFO`,e[e.WARNING=2]=`WARNING`,e[e.CRITICAL=3]=`CRITICAL`,e}({}),gg=Y(mg,0),_g=n(btoa(`
twinrail/v1/what_if.proto\vtwinrail.v1"¬
\rWhatIfRequest
\x07servers (	
	directors (	6
labels (\v2&.twinrail.v1.WhatIfRequest.LabelsEntry
\bstale_ok (\b-
\vLabelsEntry\v
key (	\r
value (	:8"»
WhatIfResponse
\x07servers (	
	directors (	
quorum_remains (\b
voters (\r
remaining_voters (\r.
\bprofiles (\v2.twinrail.v1.ProfileForecast
\vanswered_by\x07 (	"©
ProfileForecast
\x07profile (	
server (	+
result (2\x1B.twinrail.v1.ForecastResult
target (	%
\x07problem (\v2.twinrail.v1.Problem
	failovers (\r*¡
ForecastResult
\x1BFORECAST_RESULT_UNSPECIFIED\0
FORECAST_RESULT_CONTINUES
FORECAST_RESULT_MOVES
FORECAST_RESULT_WAITS
FORECAST_RESULT_STOPSB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Z]),e_=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.CONTINUES=1]=`CONTINUES`,e[e.MOVES=2]=`MOVES`,e[e.WAITS=3]=`WAITS`,e[e.STOPS=4]=`STOPS`,e}({}),t_=n(btoa(`
twinrail/v1/cluster.proto\vtwinrail.v1"Ø\b
\x07Cluster
name (	BàA
leader (	BàA
term (BàA
\brevision (BàA

state_hash (	BàA\x1B
state_revision (BàA3
	directors\x07 (\v2\x1B.twinrail.v1.DirectorStatusBàA\x1B
bound_adapters\b (\rBàA"
adapters_without_home	 (\rBàA
\vanswered_by
 (	BàA
losses_tolerated\v (\rBàA#
timing\f (\v2.twinrail.v1.Timing
	waits_for\r (	BàA'
adapters_without_successor (\rBàA4
\rserver_counts (\v2.twinrail.v1.ServerCountBàA9
unhealthy_servers (\v2.twinrail.v1.ServerStatusBàA6
server_qos_problems (\v2.twinrail.v1.ProblemBàA2
waits_for_reason (2.twinrail.v1.ReasonBàA4
server_lost_after (\v2.google.protobuf.Duration7
spare_coverage (\v2.twinrail.v1.SpareCoverageBàA'
adapters_without_guarantee (\rBàA5
guarantee_problems (\v2.twinrail.v1.ProblemBàA 
upgrade_unfinalized (\bBàA3
\fproblem_list\x1B (\v2.twinrail.v1.ProblemListBàA/
\fquorum_grace (\v2.google.protobuf.Duration3
\fgrace_status (\v2.twinrail.v1.GraceStatusBàA1
\vca_rotation (\v2.twinrail.v1.CaRotationBàA
\x07stopped (\bBàA"
\vGraceStatus
\vquorum_lost (\b

continuing (\r
\bstopping (\r
stopping_profiles (	,
	remaining (\v2.google.protobuf.Duration"¶
\rSpareCoverage
available_spares (\r
protected_profiles (\r
server_losses_covered (\r9
uncovered_profiles (\v2.twinrail.v1.UncoveredProfile
\rshared_spares (\r"Z
UncoveredProfile
\x07profile (	
server (	%
\x07problem (\v2.twinrail.v1.Problem"G
\vServerCount'
state (2.twinrail.v1.ServerState
\x07servers (\r"
\fServerStatus
server (	'
state (2.twinrail.v1.ServerState&
paths (\v2.twinrail.v1.ServerPath
\bprofiles (\r"´
Timing1
hello_interval (\v2.google.protobuf.Duration
\rmissed_hellos (\r6
director_lost_after (\v2.google.protobuf.Duration(
lease (\v2.google.protobuf.Duration"Ç
DirectorStatus
\bdirector (	'
role (2.twinrail.v1.DirectorRole,
\vadmin_state (2.twinrail.v1.AdminState\r
alive (\b\r
voter (\b
leader (\b2
lease_remaining\x07 (\v2.google.protobuf.Duration
\badapters\b (\r 
paths	 (\v2.twinrail.v1.Path$
\x07uplinks< (\v2.twinrail.v1.Uplink
vote= (2.twinrail.v1.Vote
\fvote_problem> (	
disk_used_percent? (\r
\fstands_still@ (\b(
\vsan_uplinksA (\v2.twinrail.v1.Uplink%
\x07carrierB (\v2.twinrail.v1.Carrier'
\bsecurityC (2.twinrail.v1.Security.
network_problemsD (\v2.twinrail.v1.Problem"Y
Uplink\v
lan (	\f
port (	'
state (2.twinrail.v1.UplinkState\v
san (	"ô
Path
\bdirector (	\f
peer (	
rail (2.twinrail.v1.Rail

up (\b0
\runchanged_for (\v2.google.protobuf.Duration-

round_trip (\v2.google.protobuf.Duration
\vreduced_mtu\x07 (\r)
\x07quality\b (\v2.twinrail.v1.PathQuality",
GetClusterRequest
with_state_hash (\b"
UpdateClusterRequest%
\x07cluster (\v2.twinrail.v1.Cluster/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b"e
UpdateClusterResponse%
\x07cluster (\v2.twinrail.v1.Cluster%
\x07outcome (\v2.twinrail.v1.Outcome"f
RebalanceRequest'
by (2\x1B.twinrail.v1.RebalanceBasis

request_id (	
\rvalidate_only (\b":
RebalanceResponse%
\x07outcome (\v2.twinrail.v1.Outcome"
UpgradeClusterRequest
\vrestart_all (\b/
\fstep_timeout (\v2.google.protobuf.Duration

request_id (	
\rvalidate_only (\b\r
force (\b"?
UpgradeClusterResponse%
\x07outcome (\v2.twinrail.v1.Outcome"A
CancelUpgradeRequest

request_id (	
\rvalidate_only (\b">
CancelUpgradeResponse%
\x07outcome (\v2.twinrail.v1.Outcome"C
FinalizeUpgradeRequest

request_id (	
\rvalidate_only (\b"@
FinalizeUpgradeResponse%
\x07outcome (\v2.twinrail.v1.Outcome"G
ListPathsRequest\f
peer (	
	page_size (

page_token (	"b
ListPathsResponse 
paths (\v2.twinrail.v1.Path
next_page_token (	

total_size ("k
ListAuditEntriesRequest
	page_size (

page_token (	
\bstale_ok (\b
resource_prefix (	"
ListAuditEntriesResponse(
\x07entries (\v2.twinrail.v1.AuditEntry
next_page_token (	

total_size (
\brevision ("£

AuditEntry
\brevision ((
time (\v2.google.protobuf.Timestamp\r
actor (	
\x07summary (	
\bresource (	
\x07outcome (	
changed_fields\x07 (	"k
RotateCaRequest
ca_pem (	\r
force (\b
cancel (\b

request_id (	
\rvalidate_only (\b"9
RotateCaResponse%
\x07outcome (\v2.twinrail.v1.Outcome"î

CaRotation
\vfingerprint (	)
step (2\x1B.twinrail.v1.CaRotationStep
\vwaiting_for (	

locked_out (	.

start_time (\v2.google.protobuf.Timestamp,
\bend_time (\v2.google.protobuf.Timestamp
removed_directors\x07 (	*i
Vote
VOTE_UNSPECIFIED\0
\vVOTE_COUNTS
VOTE_CATCHING_UP
\fVOTE_REFUSED
VOTE_UNREACHED*È
\vUplinkState
UPLINK_STATE_UNSPECIFIED\0
UPLINK_STATE_UP
UPLINK_STATE_SETTLING\x1B
UPLINK_STATE_NO_CARRIER
UPLINK_STATE_DOWN
UPLINK_STATE_MISSING
UPLINK_STATE_FILTERS_MACS*l
RebalanceBasis
\x1BREBALANCE_BASIS_UNSPECIFIED\0
REBALANCE_BASIS_ADAPTERS\x1B
REBALANCE_BASIS_TRAFFIC*Á
CaRotationStep 
CA_ROTATION_STEP_UNSPECIFIED\0
CA_ROTATION_STEP_TRUST
CA_ROTATION_STEP_REISSUE\x1B
CA_ROTATION_STEP_SWITCH\x1B
CA_ROTATION_STEP_RETIRE
CA_ROTATION_STEP_DONE2Á\b
ClusterServiceB

GetCluster.twinrail.v1.GetClusterRequest.twinrail.v1.ClusterV
\rUpdateCluster!.twinrail.v1.UpdateClusterRequest".twinrail.v1.UpdateClusterResponseJ
	Rebalance.twinrail.v1.RebalanceRequest.twinrail.v1.RebalanceResponseY
UpgradeCluster".twinrail.v1.UpgradeClusterRequest#.twinrail.v1.UpgradeClusterResponseV
\rRebootCluster!.twinrail.v1.RebootClusterRequest".twinrail.v1.RebootClusterResponseV
\rCancelUpgrade!.twinrail.v1.CancelUpgradeRequest".twinrail.v1.CancelUpgradeResponse\\
FinalizeUpgrade#.twinrail.v1.FinalizeUpgradeRequest$.twinrail.v1.FinalizeUpgradeResponseP
\vStopCluster.twinrail.v1.StopClusterRequest .twinrail.v1.StopClusterResponseS
\fStartCluster .twinrail.v1.StartClusterRequest!.twinrail.v1.StartClusterResponseG
\bRotateCa.twinrail.v1.RotateCaRequest.twinrail.v1.RotateCaResponseJ
	ListPaths.twinrail.v1.ListPathsRequest.twinrail.v1.ListPathsResponse_
ListAuditEntries$.twinrail.v1.ListAuditEntriesRequest%.twinrail.v1.ListAuditEntriesResponseA
WhatIf.twinrail.v1.WhatIfRequest\x1B.twinrail.v1.WhatIfResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,H,U,r,$,lg,pg,mg,Z,_g]),n_=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.UP=1]=`UP`,e[e.SETTLING=2]=`SETTLING`,e[e.NO_CARRIER=3]=`NO_CARRIER`,e[e.DOWN=4]=`DOWN`,e[e.MISSING=5]=`MISSING`,e[e.FILTERS_MACS=6]=`FILTERS_MACS`,e}({}),r_=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.ADAPTERS=1]=`ADAPTERS`,e[e.TRAFFIC=2]=`TRAFFIC`,e}({}),i_=Y(t_,0),a_=n(btoa(`
twinrail/v1/vnic.proto\vtwinrail.v1"Æ
Vnic\f
name (	

adapter_id (\rBàA
mac (	BàA
\bmac_pool (	H\0
	fixed_mac (	H\0\v
lan (	
vlan\x07 (\v2.twinrail.v1.Vlan
mtu\b (\rH

qos_policy	 (	
\fallowed_macs\v (	
	addresses\f (	
\bip_pools\r (	
routes (	
\vdevice_name (	/
\frestrictions (\v2.twinrail.v1.Restrictions$
home
 (\v2.twinrail.v1.HomeBàA
etag (	BàA(
device( (\v2.twinrail.v1.DeviceBàAB\f

mac_sourceB
_mtu"[
ListVnicsRequest
parent (	
	page_size (

page_token (	
\bstale_ok (\b"t
ListVnicsResponse 
vnics (\v2.twinrail.v1.Vnic
next_page_token (	

total_size (
\brevision ("0
GetVnicRequest\f
name (	
\bstale_ok (\b"
CreateVnicRequest
parent (	
\x07vnic_id (	
vnic (\v2.twinrail.v1.Vnic\f
etag\r (	

request_id (	
\rvalidate_only (\b"\\
CreateVnicResponse
vnic (\v2.twinrail.v1.Vnic%
\x07outcome (\v2.twinrail.v1.Outcome"
UpdateVnicRequest
vnic (\v2.twinrail.v1.Vnic/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b"\\
UpdateVnicResponse
vnic (\v2.twinrail.v1.Vnic%
\x07outcome (\v2.twinrail.v1.Outcome"j
RenameVnicRequest\f
name (	
new_id (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"\\
RenameVnicResponse
vnic (\v2.twinrail.v1.Vnic%
\x07outcome (\v2.twinrail.v1.Outcome"Z
DeleteVnicRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b";
DeleteVnicResponse%
\x07outcome (\v2.twinrail.v1.Outcome"n
MoveVnicHomeRequest\f
name (	
\bdirector (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"^
MoveVnicHomeResponse
vnic (\v2.twinrail.v1.Vnic%
\x07outcome (\v2.twinrail.v1.Outcome2¥
\vVnicServiceJ
	ListVnics.twinrail.v1.ListVnicsRequest.twinrail.v1.ListVnicsResponse9
\x07GetVnic\x1B.twinrail.v1.GetVnicRequest.twinrail.v1.VnicM

CreateVnic.twinrail.v1.CreateVnicRequest.twinrail.v1.CreateVnicResponseM

UpdateVnic.twinrail.v1.UpdateVnicRequest.twinrail.v1.UpdateVnicResponseM

RenameVnic.twinrail.v1.RenameVnicRequest.twinrail.v1.RenameVnicResponseM

DeleteVnic.twinrail.v1.DeleteVnicRequest.twinrail.v1.DeleteVnicResponseS
\fMoveVnicHome .twinrail.v1.MoveVnicHomeRequest!.twinrail.v1.MoveVnicHomeResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,U,$]),o_=Y(a_,0),s_=n(btoa(`
twinrail/v1/profile.proto\vtwinrail.v1"¢

\x07Profile\f
name (	
\btemplate (	BàA3
vnics (\v2.twinrail.v1.Profile.VnicsEntryBàA3
vhbas (\v2.twinrail.v1.Profile.VhbasEntryBàA*
\x07binding (\v2.twinrail.v1.BindingBàA0
mounts (\v2 .twinrail.v1.Profile.MountsEntry
\x07service\x07 (	1
on_server_loss\b (2.twinrail.v1.OnServerLoss;
\fspare_labels	 (\v2%.twinrail.v1.Profile.SpareLabelsEntry

vm\f (\b*

on_failure\r (2.twinrail.v1.OnFailure
\fmax_restarts (\r\r
apart (	
spare_old_server (\b
\vmaintenance (\b/
\fquorum_grace (\v2.google.protobuf.Duration\r
after (	
\fmemory_bytes (.
\bpriority (2.twinrail.v1.ProfilePriority
\vown_network (\b

local_name\x1B (	BàA
\x07stopped (\bBàA8
\vapplication
 (\v2.twinrail.v1.ApplicationStatusBàA0
	last_move\v (\v2.twinrail.v1.ProfileMoveBàA
etag (	BàA4
\vcreate_time (\v2.google.protobuf.TimestampBàA4
\vupdate_time (\v2.google.protobuf.TimestampBàA
\vdescription2 (	)
outage (\v2.twinrail.v1.ProblemBàA/
status (\v2.twinrail.v1.ProfileStatusBàA?

VnicsEntry\v
key (	 
value (\v2.twinrail.v1.Vnic:8?

VhbasEntry\v
key (	 
value (\v2.twinrail.v1.Vhba:8A
\vMountsEntry\v
key (	!
value (\v2.twinrail.v1.Mount:82
SpareLabelsEntry\v
key (	\r
value (	:8"o
\rProfileStatus(
state (2.twinrail.v1.ProfileState
\x07summary (	#
cause (\v2.twinrail.v1.Problem"
\x07Binding
server (	(
state (2.twinrail.v1.BindingState
target (	
\x07pending (\b)
\bblockers (\v2.twinrail.v1.Disruption.
\fserver_state (2.twinrail.v1.ServerState(
	live_move\x07 (\v2.twinrail.v1.LiveMove
displaced_from\b (	"P
\bLiveMove
target (	\r
ready (\b%
\x07problem (\v2.twinrail.v1.Problem"^
ListProfilesRequest
	page_size (

page_token (	
\bstale_ok (\b
server (	"}
ListProfilesResponse&
\bprofiles (\v2.twinrail.v1.Profile
next_page_token (	

total_size (
\brevision ("3
GetProfileRequest\f
name (	
\bstale_ok (\b"T
GetProfileLogsRequest\f
name (	
server (	\r
limit (\r
cursor (	"y
\vProfileLogs&
\x07entries (\v2.twinrail.v1.LogEntry
server (	
cursor (	
	truncated (\b
\x07problem (	"å
CreateProfileRequest

profile_id (	%
\x07profile (\v2.twinrail.v1.Profile
\vlisted_only (\bJ
\rtemplate_macs (\v23.twinrail.v1.CreateProfileRequest.TemplateMacsEntryJ
\rtemplate_wwns (\v23.twinrail.v1.CreateProfileRequest.TemplateWwnsEntry
server (	T
template_addresses\x07 (\v28.twinrail.v1.CreateProfileRequest.TemplateAddressesEntry

request_id (	
\rvalidate_only (\b3
TemplateMacsEntry\v
key (	\r
value (	:8K
TemplateWwnsEntry\v
key (	%
value (\v2.twinrail.v1.FixedWwns:8R
TemplateAddressesEntry\v
key (	'
value (\v2.twinrail.v1.AddressList:8" 
\vAddressList
	addresses (	"e
CreateProfileResponse%
\x07profile (\v2.twinrail.v1.Profile%
\x07outcome (\v2.twinrail.v1.Outcome"¨
UpdateProfileRequest%
\x07profile (\v2.twinrail.v1.Profile/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b\r
force (\b"e
UpdateProfileResponse%
\x07profile (\v2.twinrail.v1.Profile%
\x07outcome (\v2.twinrail.v1.Outcome"m
RenameProfileRequest\f
name (	
new_id (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"e
RenameProfileResponse%
\x07profile (\v2.twinrail.v1.Profile%
\x07outcome (\v2.twinrail.v1.Outcome"]
DeleteProfileRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b">
DeleteProfileResponse%
\x07outcome (\v2.twinrail.v1.Outcome"m
DeployProfileRequest\f
name (	
server (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"e
DeployProfileResponse%
\x07profile (\v2.twinrail.v1.Profile%
\x07outcome (\v2.twinrail.v1.Outcome"n
UndeployProfileRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b\r
force (\b"g
UndeployProfileResponse%
\x07profile (\v2.twinrail.v1.Profile%
\x07outcome (\v2.twinrail.v1.Outcome"
MoveProfileRequest\f
name (	
server (	\f
live (\b\f
etag\r (	

request_id (	
\rvalidate_only (\b\r
force (\b"c
MoveProfileResponse%
\x07profile (\v2.twinrail.v1.Profile%
\x07outcome (\v2.twinrail.v1.Outcome"l
CancelReleaseRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b\r
force (\b"e
CancelReleaseResponse%
\x07profile (\v2.twinrail.v1.Profile%
\x07outcome (\v2.twinrail.v1.Outcome"[
StopProfileRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"c
StopProfileResponse%
\x07profile (\v2.twinrail.v1.Profile%
\x07outcome (\v2.twinrail.v1.Outcome"\\
StartProfileRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"d
StartProfileResponse%
\x07profile (\v2.twinrail.v1.Profile%
\x07outcome (\v2.twinrail.v1.Outcome"^
RestartProfileRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"f
RestartProfileResponse%
\x07profile (\v2.twinrail.v1.Profile%
\x07outcome (\v2.twinrail.v1.Outcome"
AcceptVolumeRequest\f
name (	\r
mount (	\f
vhba (	\v
lun (\r\f
etag\r (	

request_id (	
\rvalidate_only (\b"d
AcceptVolumeResponse%
\x07profile (\v2.twinrail.v1.Profile%
\x07outcome (\v2.twinrail.v1.Outcome*ç
\fProfileState
PROFILE_STATE_UNSPECIFIED\0
PROFILE_STATE_UNDEPLOYED
PROFILE_STATE_LEAVING
PROFILE_STATE_WAITING
PROFILE_STATE_DOWN
PROFILE_STATE_FAILED
PROFILE_STATE_STOPPED
PROFILE_STATE_READY\x07*d
\fBindingState
BINDING_STATE_UNSPECIFIED\0
BINDING_STATE_ACTIVE\x1B
BINDING_STATE_RELEASING2

ProfileServiceS
\fListProfiles .twinrail.v1.ListProfilesRequest!.twinrail.v1.ListProfilesResponseB

GetProfile.twinrail.v1.GetProfileRequest.twinrail.v1.ProfileN
GetProfileLogs".twinrail.v1.GetProfileLogsRequest.twinrail.v1.ProfileLogsV
\rCreateProfile!.twinrail.v1.CreateProfileRequest".twinrail.v1.CreateProfileResponseV
\rUpdateProfile!.twinrail.v1.UpdateProfileRequest".twinrail.v1.UpdateProfileResponseV
\rRenameProfile!.twinrail.v1.RenameProfileRequest".twinrail.v1.RenameProfileResponseV
\rDeleteProfile!.twinrail.v1.DeleteProfileRequest".twinrail.v1.DeleteProfileResponseV
\rDeployProfile!.twinrail.v1.DeployProfileRequest".twinrail.v1.DeployProfileResponse\\
UndeployProfile#.twinrail.v1.UndeployProfileRequest$.twinrail.v1.UndeployProfileResponseP
\vMoveProfile.twinrail.v1.MoveProfileRequest .twinrail.v1.MoveProfileResponseV
\rCancelRelease!.twinrail.v1.CancelReleaseRequest".twinrail.v1.CancelReleaseResponseP
\vStopProfile.twinrail.v1.StopProfileRequest .twinrail.v1.StopProfileResponseS
\fStartProfile .twinrail.v1.StartProfileRequest!.twinrail.v1.StartProfileResponseY
RestartProfile".twinrail.v1.RestartProfileRequest#.twinrail.v1.RestartProfileResponseS
\fAcceptVolume .twinrail.v1.AcceptVolumeRequest!.twinrail.v1.AcceptVolumeResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,H,U,r,tg,$,Z,_h,a_]),c_=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.UNDEPLOYED=1]=`UNDEPLOYED`,e[e.LEAVING=2]=`LEAVING`,e[e.WAITING=3]=`WAITING`,e[e.DOWN=4]=`DOWN`,e[e.FAILED=5]=`FAILED`,e[e.STOPPED=6]=`STOPPED`,e[e.READY=7]=`READY`,e}({}),l_=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.ACTIVE=1]=`ACTIVE`,e[e.RELEASING=2]=`RELEASING`,e}({}),u_=Y(s_,0),d_=n(btoa(`
twinrail/v1/user.proto\vtwinrail.v1"ó
User\f
name (	 
roles (2.twinrail.v1.Role
key (	BàA*
tokens (\v2.twinrail.v1.ApiTokenBàA
etag (	BàA4
\vcreate_time (\v2.google.protobuf.TimestampBàA4
\vupdate_time (\v2.google.protobuf.TimestampBàA"M
\bApiToken
\btoken_id (	/
\vexpire_time (\v2.google.protobuf.Timestamp"¡
CreateApiTokenRequest\f
name (	
\btoken_id (	\f
hash (	/
\vexpire_time (\v2.google.protobuf.Timestamp

request_id (	
\rvalidate_only (\b"?
CreateApiTokenResponse%
\x07outcome (\v2.twinrail.v1.Outcome"b
DeleteApiTokenRequest\f
name (	
\btoken_id (	

request_id (	
\rvalidate_only (\b"?
DeleteApiTokenResponse%
\x07outcome (\v2.twinrail.v1.Outcome"k
\vCertificate
\vcertificate (	
ca_certificate (	/
\vexpire_time (\v2.google.protobuf.Timestamp"f
IssueCertificateRequest\f
name (	

public_key (\f

request_id (	
\rvalidate_only (\b"p
IssueCertificateResponse-
\vcertificate (\v2.twinrail.v1.Certificate%
\x07outcome (\v2.twinrail.v1.Outcome"
GetOwnCertificateRequest"
GetCallerRequest"P
Caller\f
user (	 
roles (2.twinrail.v1.Role
ca_certificate (	"K
ListUsersRequest
	page_size (

page_token (	
\bstale_ok (\b"t
ListUsersResponse 
users (\v2.twinrail.v1.User
next_page_token (	

total_size (
\brevision ("0
GetUserRequest\f
name (	
\bstale_ok (\b"p
CreateUserRequest
\x07user_id (	
user (\v2.twinrail.v1.User

request_id (	
\rvalidate_only (\b"\\
CreateUserResponse
user (\v2.twinrail.v1.User%
\x07outcome (\v2.twinrail.v1.Outcome"
UpdateUserRequest
user (\v2.twinrail.v1.User/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b"\\
UpdateUserResponse
user (\v2.twinrail.v1.User%
\x07outcome (\v2.twinrail.v1.Outcome"j
RenameUserRequest\f
name (	
new_id (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"\\
RenameUserResponse
user (\v2.twinrail.v1.User%
\x07outcome (\v2.twinrail.v1.Outcome"Z
DeleteUserRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b";
DeleteUserResponse%
\x07outcome (\v2.twinrail.v1.Outcome*
Role
ROLE_UNSPECIFIED\0
\vROLE_VIEWER
ROLE_SERVER_ADMIN
ROLE_NETWORK_ADMIN
ROLE_STORAGE_ADMIN
ROLE_CLUSTER_ADMIN2þ
\vUserServiceJ
	ListUsers.twinrail.v1.ListUsersRequest.twinrail.v1.ListUsersResponse9
\x07GetUser\x1B.twinrail.v1.GetUserRequest.twinrail.v1.UserM

CreateUser.twinrail.v1.CreateUserRequest.twinrail.v1.CreateUserResponseM

UpdateUser.twinrail.v1.UpdateUserRequest.twinrail.v1.UpdateUserResponseM

RenameUser.twinrail.v1.RenameUserRequest.twinrail.v1.RenameUserResponseM

DeleteUser.twinrail.v1.DeleteUserRequest.twinrail.v1.DeleteUserResponse_
IssueCertificate$.twinrail.v1.IssueCertificateRequest%.twinrail.v1.IssueCertificateResponseT
GetOwnCertificate%.twinrail.v1.GetOwnCertificateRequest.twinrail.v1.Certificate?
	GetCaller.twinrail.v1.GetCallerRequest.twinrail.v1.CallerY
CreateApiToken".twinrail.v1.CreateApiTokenRequest#.twinrail.v1.CreateApiTokenResponseY
DeleteApiToken".twinrail.v1.DeleteApiTokenRequest#.twinrail.v1.DeleteApiTokenResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,U,r,$]),f_=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.VIEWER=1]=`VIEWER`,e[e.SERVER_ADMIN=2]=`SERVER_ADMIN`,e[e.NETWORK_ADMIN=3]=`NETWORK_ADMIN`,e[e.STORAGE_ADMIN=4]=`STORAGE_ADMIN`,e[e.CLUSTER_ADMIN=5]=`CLUSTER_ADMIN`,e}({}),p_=Y(d_,0),m_=n(btoa(`
twinrail/v1/access_list.proto\vtwinrail.v1"½

AccessList\f
name (	\r
rules (	
etag (	BàA4
\vcreate_time (\v2.google.protobuf.TimestampBàA4
\vupdate_time (\v2.google.protobuf.TimestampBàA
\vdescription2 (	"Q
ListAccessListsRequest
	page_size (

page_token (	
\bstale_ok (\b"
ListAccessListsResponse-
\faccess_lists (\v2.twinrail.v1.AccessList
next_page_token (	

total_size (
\brevision ("6
GetAccessListRequest\f
name (	
\bstale_ok (\b"
CreateAccessListRequest
access_list_id (	,
\vaccess_list (\v2.twinrail.v1.AccessList

request_id (	
\rvalidate_only (\b"o
CreateAccessListResponse,
\vaccess_list (\v2.twinrail.v1.AccessList%
\x07outcome (\v2.twinrail.v1.Outcome"£
UpdateAccessListRequest,
\vaccess_list (\v2.twinrail.v1.AccessList/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b"o
UpdateAccessListResponse,
\vaccess_list (\v2.twinrail.v1.AccessList%
\x07outcome (\v2.twinrail.v1.Outcome"p
RenameAccessListRequest\f
name (	
new_id (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"o
RenameAccessListResponse,
\vaccess_list (\v2.twinrail.v1.AccessList%
\x07outcome (\v2.twinrail.v1.Outcome"\`
DeleteAccessListRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"A
DeleteAccessListResponse%
\x07outcome (\v2.twinrail.v1.Outcome2Â
AccessListService\\
ListAccessLists#.twinrail.v1.ListAccessListsRequest$.twinrail.v1.ListAccessListsResponseK
\rGetAccessList!.twinrail.v1.GetAccessListRequest.twinrail.v1.AccessList_
CreateAccessList$.twinrail.v1.CreateAccessListRequest%.twinrail.v1.CreateAccessListResponse_
UpdateAccessList$.twinrail.v1.UpdateAccessListRequest%.twinrail.v1.UpdateAccessListResponse_
RenameAccessList$.twinrail.v1.RenameAccessListRequest%.twinrail.v1.RenameAccessListResponse_
DeleteAccessList$.twinrail.v1.DeleteAccessListRequest%.twinrail.v1.DeleteAccessListResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,U,r,$]),h_=Y(m_,0),g_=n(btoa(`
twinrail/v1/failover.proto\vtwinrail.v1"\x07
\bFailover\f
name (	
\rdirector_lost (	H\05

paths_lost (\v2.twinrail.v1.Failover.PathsLostH\0
drain (	H\04
	rebalance (\v2.twinrail.v1.Failover.RebalanceH\02
\boperator (\v2.twinrail.v1.Failover.OperatorH\02
\bhomeless\x07 (\v2.twinrail.v1.Failover.HomelessH\07
\vuplink_lost< (\v2 .twinrail.v1.Failover.UplinkLostH\00
\fprofile_move= (\v2.twinrail.v1.ProfileMoveH\0

decided_by\b (	2
last_seen_time	 (\v2.google.protobuf.Timestamp/
\vdetect_time
 (\v2.google.protobuf.Timestamp/
\vdecide_time\v (\v2.google.protobuf.Timestamp/
\vcommit_time\f (\v2.google.protobuf.Timestamp'
moves\r (\v2.twinrail.v1.AdapterMove
\btrace_id (	\f
etag (	/
\vcreate_time (\v2.google.protobuf.Timestamp/
\vupdate_time (\v2.google.protobuf.Timestamp-
	PathsLost
server (	
\bdirector (	8

UplinkLost
\bdirector (	\v
lan (	\v
san (	\v
	Rebalance

\bOperator

\bHomelessB\x07
cause"ç
\vAdapterMove

adapter_id (\r
\bresource (	\f
from (	

to (	\r
epoch (.

carry_time (\v2.google.protobuf.Timestamp1
\rannounce_time\x07 (\v2.google.protobuf.Timestamp&
phases\b (\v2.twinrail.v1.PhaseTime"O
ListFailoversRequest
	page_size (

page_token (	
\bstale_ok (\b"
ListFailoversResponse(
	failovers (\v2.twinrail.v1.Failover
next_page_token (	

total_size (
\brevision ("4
GetFailoverRequest\f
name (	
\bstale_ok (\b2°
FailoverServiceV
\rListFailovers!.twinrail.v1.ListFailoversRequest".twinrail.v1.ListFailoversResponseE
\vGetFailover.twinrail.v1.GetFailoverRequest.twinrail.v1.FailoverB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[r,tg,_h]),__=Y(g_,0),e1=n(btoa(`
twinrail/v1/lan.proto\vtwinrail.v1"
Lan\f
name (	'
\x07uplinks (\v2.twinrail.v1.LanUplink
	port_mbps (\r&
limits (\v2.twinrail.v1.LanLimits
etag (	BàA4
\vcreate_time (\v2.google.protobuf.TimestampBàA4
\vupdate_time (\v2.google.protobuf.TimestampBàA7
	bandwidth (\v2.twinrail.v1.Lan.BandwidthEntryBàA
\vdescription2 (	L
BandwidthEntry\v
key (	)
value (\v2.twinrail.v1.LinkBandwidth:8"
	LanLimits
\rallowed_vlans (	
allowed_mac_pools (	
allowed_prefixes (	
enforce_addresses (\b\r
peers (	
\vaccess_list (	"+
	LanUplink
\bdirector (	\f
port (	"J
ListLansRequest
	page_size (

page_token (	
\bstale_ok (\b"q
ListLansResponse
lans (\v2.twinrail.v1.Lan
next_page_token (	

total_size (
\brevision ("/
\rGetLanRequest\f
name (	
\bstale_ok (\b"l
CreateLanRequest
lan_id (	
lan (\v2.twinrail.v1.Lan

request_id (	
\rvalidate_only (\b"Y
CreateLanResponse
lan (\v2.twinrail.v1.Lan%
\x07outcome (\v2.twinrail.v1.Outcome"
UpdateLanRequest
lan (\v2.twinrail.v1.Lan/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b"Y
UpdateLanResponse
lan (\v2.twinrail.v1.Lan%
\x07outcome (\v2.twinrail.v1.Outcome"i
RenameLanRequest\f
name (	
new_id (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"Y
RenameLanResponse
lan (\v2.twinrail.v1.Lan%
\x07outcome (\v2.twinrail.v1.Outcome"Y
DeleteLanRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b":
DeleteLanResponse%
\x07outcome (\v2.twinrail.v1.Outcome2½

LanServiceG
\bListLans.twinrail.v1.ListLansRequest.twinrail.v1.ListLansResponse6
GetLan.twinrail.v1.GetLanRequest.twinrail.v1.LanJ
	CreateLan.twinrail.v1.CreateLanRequest.twinrail.v1.CreateLanResponseJ
	UpdateLan.twinrail.v1.UpdateLanRequest.twinrail.v1.UpdateLanResponseJ
	RenameLan.twinrail.v1.RenameLanRequest.twinrail.v1.RenameLanResponseJ
	DeleteLan.twinrail.v1.DeleteLanRequest.twinrail.v1.DeleteLanResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,U,r,$]),t1=Y(e1,0),n1=n(btoa(`
twinrail/v1/pool.proto\vtwinrail.v1"
Pool\f
name (	%
mac (\v2.twinrail.v1.MacRangesH\0%
wwn (\v2.twinrail.v1.WwnRangesH\0#
ip (\v2.twinrail.v1.IpRangesH\0-

quarantine (\v2.google.protobuf.Duration
etag (	BàA4
\vcreate_time (\v2.google.protobuf.TimestampBàA4
\vupdate_time (\v2.google.protobuf.TimestampBàA
\vdescription2 (	*
usage (\v2.twinrail.v1.PoolUsageBàAB\b
ranges"u
	PoolUsage
total (BàA
used (BàA
\vquarantined (BàA
free (BàA
\x07retired (BàA"2
	MacRanges%
ranges (\v2.twinrail.v1.MacRange"'
\bMacRange\r
first (	\f
last (	"2
	WwnRanges%
ranges (\v2.twinrail.v1.WwnRange"'
\bWwnRange\r
first (	\f
last (	"G
\bIpRanges$
ranges (\v2.twinrail.v1.IpRange
\rprefix_length (\r"&
\x07IpRange\r
first (	\f
last (	"K
ListPoolsRequest
	page_size (

page_token (	
\bstale_ok (\b"t
ListPoolsResponse 
pools (\v2.twinrail.v1.Pool
next_page_token (	

total_size (
\brevision ("0
GetPoolRequest\f
name (	
\bstale_ok (\b"p
CreatePoolRequest
\x07pool_id (	
pool (\v2.twinrail.v1.Pool

request_id (	
\rvalidate_only (\b"\\
CreatePoolResponse
pool (\v2.twinrail.v1.Pool%
\x07outcome (\v2.twinrail.v1.Outcome"
UpdatePoolRequest
pool (\v2.twinrail.v1.Pool/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b"\\
UpdatePoolResponse
pool (\v2.twinrail.v1.Pool%
\x07outcome (\v2.twinrail.v1.Outcome"j
RenamePoolRequest\f
name (	
new_id (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"\\
RenamePoolResponse
pool (\v2.twinrail.v1.Pool%
\x07outcome (\v2.twinrail.v1.Outcome"M
ReleasePoolRequest\f
name (	

request_id (	
\rvalidate_only (\b"<
ReleasePoolResponse%
\x07outcome (\v2.twinrail.v1.Outcome"Z
DeletePoolRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b";
DeletePoolResponse%
\x07outcome (\v2.twinrail.v1.Outcome2¢
\vPoolServiceJ
	ListPools.twinrail.v1.ListPoolsRequest.twinrail.v1.ListPoolsResponse9
\x07GetPool\x1B.twinrail.v1.GetPoolRequest.twinrail.v1.PoolM

CreatePool.twinrail.v1.CreatePoolRequest.twinrail.v1.CreatePoolResponseM

UpdatePool.twinrail.v1.UpdatePoolRequest.twinrail.v1.UpdatePoolResponseM

RenamePool.twinrail.v1.RenamePoolRequest.twinrail.v1.RenamePoolResponseP
\vReleasePool.twinrail.v1.ReleasePoolRequest .twinrail.v1.ReleasePoolResponseM

DeletePool.twinrail.v1.DeletePoolRequest.twinrail.v1.DeletePoolResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,H,U,r,$]),r1=Y(n1,0),i1=n(btoa(`
twinrail/v1/qos_policy.proto\vtwinrail.v1"
	QosPolicy\f
name (	
\bmin_mbps (\r
\bmax_mbps (\r
	burst_kib (\r
\bpriority (\r
etag (	BàA4
\vcreate_time (\v2.google.protobuf.TimestampBàA4
\vupdate_time (\v2.google.protobuf.TimestampBàA
\benforced (\bBàA
\vdescription2 (	"Q
ListQosPoliciesRequest
	page_size (

page_token (	
\bstale_ok (\b"
ListQosPoliciesResponse,
\fqos_policies (\v2.twinrail.v1.QosPolicy
next_page_token (	

total_size (
\brevision ("5
GetQosPolicyRequest\f
name (	
\bstale_ok (\b"
CreateQosPolicyRequest
\rqos_policy_id (	*

qos_policy (\v2.twinrail.v1.QosPolicy

request_id (	
\rvalidate_only (\b"l
CreateQosPolicyResponse*

qos_policy (\v2.twinrail.v1.QosPolicy%
\x07outcome (\v2.twinrail.v1.Outcome"\xA0
UpdateQosPolicyRequest*

qos_policy (\v2.twinrail.v1.QosPolicy/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b"l
UpdateQosPolicyResponse*

qos_policy (\v2.twinrail.v1.QosPolicy%
\x07outcome (\v2.twinrail.v1.Outcome"o
RenameQosPolicyRequest\f
name (	
new_id (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"l
RenameQosPolicyResponse*

qos_policy (\v2.twinrail.v1.QosPolicy%
\x07outcome (\v2.twinrail.v1.Outcome"_
DeleteQosPolicyRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"@
DeleteQosPolicyResponse%
\x07outcome (\v2.twinrail.v1.Outcome"F
EnforceQosPoliciesRequest

request_id (	
\rvalidate_only (\b"C
EnforceQosPoliciesResponse%
\x07outcome (\v2.twinrail.v1.Outcome2
QosPolicyService\\
ListQosPolicies#.twinrail.v1.ListQosPoliciesRequest$.twinrail.v1.ListQosPoliciesResponseH
\fGetQosPolicy .twinrail.v1.GetQosPolicyRequest.twinrail.v1.QosPolicy\\
CreateQosPolicy#.twinrail.v1.CreateQosPolicyRequest$.twinrail.v1.CreateQosPolicyResponse\\
UpdateQosPolicy#.twinrail.v1.UpdateQosPolicyRequest$.twinrail.v1.UpdateQosPolicyResponse\\
RenameQosPolicy#.twinrail.v1.RenameQosPolicyRequest$.twinrail.v1.RenameQosPolicyResponse\\
DeleteQosPolicy#.twinrail.v1.DeleteQosPolicyRequest$.twinrail.v1.DeleteQosPolicyResponsee
EnforceQosPolicies&.twinrail.v1.EnforceQosPoliciesRequest'.twinrail.v1.EnforceQosPoliciesResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,U,r,$]),a1=Y(i1,0),o1=n(btoa(`
twinrail/v1/san.proto\vtwinrail.v1"¼
San\f
name (	'
\x07uplinks (\v2.twinrail.v1.SanUplink$
fence (2.twinrail.v1.SanFence
chap (\v2.twinrail.v1.Chap
\rheader_digest (\b
\vdata_digest (\b*
disks\x07 (\v2\x1B.twinrail.v1.San.DisksEntry#
masks\b (\v2.twinrail.v1.LunMask
initiator_prefix	 (	&
\vtarget_chap
 (\v2.twinrail.v1.Chap1
	vhba_chap\v (\v2.twinrail.v1.San.VhbaChapEntry
allowed_wwn_pools\f (	
driver\r (	
etag (	BàA4
\vcreate_time (\v2.google.protobuf.TimestampBàA4
\vupdate_time (\v2.google.protobuf.TimestampBàA
\vdescription2 (	B

DisksEntry\v
key (	#
value (\v2.twinrail.v1.SanDisk:8B
\rVhbaChapEntry\v
key (	 
value (\v2.twinrail.v1.Chap:8")
Chap\f
user (	
secret (	BàA"/
\x07SanDisk
octets (
\fblock_length (\r"2
\x07LunMask\f
wwpn (	\v
lun (\r\f
disk (	"+
	SanUplink
\bdirector (	\f
port (	"J
ListSansRequest
	page_size (

page_token (	
\bstale_ok (\b"q
ListSansResponse
sans (\v2.twinrail.v1.San
next_page_token (	

total_size (
\brevision ("/
\rGetSanRequest\f
name (	
\bstale_ok (\b"l
CreateSanRequest
san_id (	
san (\v2.twinrail.v1.San

request_id (	
\rvalidate_only (\b"Y
CreateSanResponse
san (\v2.twinrail.v1.San%
\x07outcome (\v2.twinrail.v1.Outcome"
UpdateSanRequest
san (\v2.twinrail.v1.San/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b\r
force (\b"Y
UpdateSanResponse
san (\v2.twinrail.v1.San%
\x07outcome (\v2.twinrail.v1.Outcome"i
RenameSanRequest\f
name (	
new_id (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"Y
RenameSanResponse
san (\v2.twinrail.v1.San%
\x07outcome (\v2.twinrail.v1.Outcome"Y
DeleteSanRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b":
DeleteSanResponse%
\x07outcome (\v2.twinrail.v1.Outcome"X
ListTargetsRequest
portal (	
	initiator (	
chap (\v2.twinrail.v1.Chap"v
ListTargetsResponse8
\x07targets (\v2'.twinrail.v1.ListTargetsResponse.Target%
Target\f
name (	\r
ports (	*S
\bSanFence
SAN_FENCE_UNSPECIFIED\0
SAN_FENCE_LUN_RESET
SAN_FENCE_LOGIN2

SanServiceG
\bListSans.twinrail.v1.ListSansRequest.twinrail.v1.ListSansResponse6
GetSan.twinrail.v1.GetSanRequest.twinrail.v1.SanJ
	CreateSan.twinrail.v1.CreateSanRequest.twinrail.v1.CreateSanResponseJ
	UpdateSan.twinrail.v1.UpdateSanRequest.twinrail.v1.UpdateSanResponseJ
	RenameSan.twinrail.v1.RenameSanRequest.twinrail.v1.RenameSanResponseJ
	DeleteSan.twinrail.v1.DeleteSanRequest.twinrail.v1.DeleteSanResponseP
\vListTargets.twinrail.v1.ListTargetsRequest .twinrail.v1.ListTargetsResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,U,r,$]),s1=Y(o1,0),c1=n(btoa(`
twinrail/v1/server.proto\vtwinrail.v1"Ó
Server\f
name (	

machine_id (	)
rails (\v2.twinrail.v1.RailAddresses\r
spare (\b
\fmax_adapters (\r/
labels (\v2.twinrail.v1.Server.LabelsEntry
	rail_mbps\x07 (\r
\fshared_spare\b (\b
\vmaintenance	 (\b
etag (	BàA4
\vcreate_time (\v2.google.protobuf.TimestampBàA4
\vupdate_time (\v2.google.protobuf.TimestampBàA
\bproblems (	BàA
key (	BàA2
problem_details (\v2.twinrail.v1.ProblemBàA,
state\x1B (2.twinrail.v1.ServerStateBàA+
paths (\v2.twinrail.v1.ServerPathBàA
\x07version (	BàA
\fapplications (	BàA2
	bandwidth (\v2.twinrail.v1.LinkBandwidthBàA
\rconfirmed_off  (\bBàA
\bwatchdog! (	BàA
	evacuated" (\bBàA
\fmemory_bytes# (BàA"
declared_memory_bytes$ (BàA
\vdescription2 (	-
\vLabelsEntry\v
key (	\r
value (	:8"M
ListServersRequest
	page_size (

page_token (	
\bstale_ok (\b"z
ListServersResponse$
\x07servers (\v2.twinrail.v1.Server
next_page_token (	

total_size (
\brevision ("2
GetServerRequest\f
name (	
\bstale_ok (\b"x
CreateServerRequest
	server_id (	#
server (\v2.twinrail.v1.Server

request_id (	
\rvalidate_only (\b"b
CreateServerResponse#
server (\v2.twinrail.v1.Server%
\x07outcome (\v2.twinrail.v1.Outcome"¥
UpdateServerRequest#
server (\v2.twinrail.v1.Server/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b\r
force (\b"b
UpdateServerResponse#
server (\v2.twinrail.v1.Server%
\x07outcome (\v2.twinrail.v1.Outcome"l
ForgetMachineRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b\r
force (\b"c
ForgetMachineResponse#
server (\v2.twinrail.v1.Server%
\x07outcome (\v2.twinrail.v1.Outcome"l
RenameServerRequest\f
name (	
new_id (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"b
RenameServerResponse#
server (\v2.twinrail.v1.Server%
\x07outcome (\v2.twinrail.v1.Outcome"\\
DeleteServerRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"=
DeleteServerResponse%
\x07outcome (\v2.twinrail.v1.Outcome"o
EvacuateServerRequest\f
name (	
target (	

request_id (	
\rvalidate_only (\b\r
force (\b"Ö
EvacuateServerResponse7
moves (\v2(.twinrail.v1.EvacuateServerResponse.Move\f
task (	%
\x07outcome (\v2.twinrail.v1.OutcomeN
Move
\x07profile (	
target (	%
\x07outcome (\v2.twinrail.v1.Outcome"]
RefillServerRequest\f
name (	

request_id (	
\rvalidate_only (\b\r
force (\b"
RefillServerResponse7
moves (\v2(.twinrail.v1.EvacuateServerResponse.Move\f
task (	%
\x07outcome (\v2.twinrail.v1.Outcome"R
ConfirmServerOffRequest\f
name (	

request_id (	
\rvalidate_only (\b"A
ConfirmServerOffResponse%
\x07outcome (\v2.twinrail.v1.Outcome"~
WaitingMachine\v
key (	
\x07address (	\f
macs (	
\bhardware (	.

start_time (\v2.google.protobuf.Timestamp"
ListWaitingMachinesRequest"L
\x1BListWaitingMachinesResponse-
\bmachines (\v2\x1B.twinrail.v1.WaitingMachine"b
ApproveMachineRequest
	server_id (	\v
key (	

request_id (	
\rvalidate_only (\b"d
ApproveMachineResponse#
server (\v2.twinrail.v1.Server%
\x07outcome (\v2.twinrail.v1.Outcome"
GetBootSettingsRequest"U
\fBootSettings
ca_fingerprint (	-
	directors (\v2.twinrail.v1.RailAddresses2÷\b
\rServerServiceP
\vListServers.twinrail.v1.ListServersRequest .twinrail.v1.ListServersResponse?
	GetServer.twinrail.v1.GetServerRequest.twinrail.v1.ServerS
\fCreateServer .twinrail.v1.CreateServerRequest!.twinrail.v1.CreateServerResponseS
\fUpdateServer .twinrail.v1.UpdateServerRequest!.twinrail.v1.UpdateServerResponseV
\rForgetMachine!.twinrail.v1.ForgetMachineRequest".twinrail.v1.ForgetMachineResponse_
ConfirmServerOff$.twinrail.v1.ConfirmServerOffRequest%.twinrail.v1.ConfirmServerOffResponseS
\fRenameServer .twinrail.v1.RenameServerRequest!.twinrail.v1.RenameServerResponseS
\fDeleteServer .twinrail.v1.DeleteServerRequest!.twinrail.v1.DeleteServerResponseY
EvacuateServer".twinrail.v1.EvacuateServerRequest#.twinrail.v1.EvacuateServerResponseS
\fRefillServer .twinrail.v1.RefillServerRequest!.twinrail.v1.RefillServerResponseh
ListWaitingMachines'.twinrail.v1.ListWaitingMachinesRequest(.twinrail.v1.ListWaitingMachinesResponseY
ApproveMachine".twinrail.v1.ApproveMachineRequest#.twinrail.v1.ApproveMachineResponseQ
GetBootSettings#.twinrail.v1.GetBootSettingsRequest.twinrail.v1.BootSettingsB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,U,r,$,Z]),l1=Y(c1,0),u1=n(btoa(`
twinrail/v1/template.proto\vtwinrail.v1"\b
\bTemplate\f
name (	'
mode (2.twinrail.v1.TemplateMode/
vnics (\v2 .twinrail.v1.Template.VnicsEntry/
vhbas (\v2 .twinrail.v1.Template.VhbasEntry1
mounts (\v2!.twinrail.v1.Template.MountsEntry
\x07service (	1
on_server_loss\x07 (2.twinrail.v1.OnServerLoss<
\fspare_labels\b (\v2&.twinrail.v1.Template.SpareLabelsEntry

vm	 (\b*

on_failure
 (2.twinrail.v1.OnFailure
\fmax_restarts\v (\r\r
apart\f (	
spare_old_server\r (\b
\vmaintenance (\b/
\fquorum_grace (\v2.google.protobuf.Duration\r
after (	
\fmemory_bytes (.
\bpriority (2.twinrail.v1.ProfilePriority
\vown_network (\b
etag (	BàA4
\vcreate_time (\v2.google.protobuf.TimestampBàA4
\vupdate_time (\v2.google.protobuf.TimestampBàA
\vdescription2 (	G

VnicsEntry\v
key (	(
value (\v2.twinrail.v1.VnicTemplate:8G

VhbasEntry\v
key (	(
value (\v2.twinrail.v1.VhbaTemplate:8A
\vMountsEntry\v
key (	!
value (\v2.twinrail.v1.Mount:82
SpareLabelsEntry\v
key (	\r
value (	:8"ú
\fVnicTemplate\v
lan (	
vlan (\v2.twinrail.v1.Vlan
mtu (\rH\0

qos_policy (	
\bmac_pool (	
\fallowed_macs (	
\bip_pools\x07 (	
routes\b (	
\vdevice_name	 (	/
\frestrictions
 (\v2.twinrail.v1.RestrictionsB
_mtu"
\fVhbaTemplate\v
san (	

qos_policy (	
\bwwn_pool (	
\blun_mask (\r
\bboot_lun (\rH\0
\vshared_luns (\rB\v
	_boot_lun"O
ListTemplatesRequest
	page_size (

page_token (	
\bstale_ok (\b"
ListTemplatesResponse(
	templates (\v2.twinrail.v1.Template
next_page_token (	

total_size (
\brevision ("4
GetTemplateRequest\f
name (	
\bstale_ok (\b"
CreateTemplateRequest
\vtemplate_id (	'
\btemplate (\v2.twinrail.v1.Template

request_id (	
\rvalidate_only (\b"h
CreateTemplateResponse'
\btemplate (\v2.twinrail.v1.Template%
\x07outcome (\v2.twinrail.v1.Outcome"«
UpdateTemplateRequest'
\btemplate (\v2.twinrail.v1.Template/
\vupdate_mask (\v2.google.protobuf.FieldMask

request_id (	
\rvalidate_only (\b\r
force (\b"h
UpdateTemplateResponse'
\btemplate (\v2.twinrail.v1.Template%
\x07outcome (\v2.twinrail.v1.Outcome"n
RenameTemplateRequest\f
name (	
new_id (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"h
RenameTemplateResponse'
\btemplate (\v2.twinrail.v1.Template%
\x07outcome (\v2.twinrail.v1.Outcome"^
DeleteTemplateRequest\f
name (	\f
etag\r (	

request_id (	
\rvalidate_only (\b"?
DeleteTemplateResponse%
\x07outcome (\v2.twinrail.v1.Outcome*d
\fTemplateMode
TEMPLATE_MODE_UNSPECIFIED\0
TEMPLATE_MODE_INITIAL
TEMPLATE_MODE_UPDATING2
TemplateServiceV
\rListTemplates!.twinrail.v1.ListTemplatesRequest".twinrail.v1.ListTemplatesResponseE
\vGetTemplate.twinrail.v1.GetTemplateRequest.twinrail.v1.TemplateY
CreateTemplate".twinrail.v1.CreateTemplateRequest#.twinrail.v1.CreateTemplateResponseY
UpdateTemplate".twinrail.v1.UpdateTemplateRequest#.twinrail.v1.UpdateTemplateResponseY
RenameTemplate".twinrail.v1.RenameTemplateRequest#.twinrail.v1.RenameTemplateResponseY
DeleteTemplate".twinrail.v1.DeleteTemplateRequest#.twinrail.v1.DeleteTemplateResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[Q,H,U,r,tg,$]),d1=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.INITIAL=1]=`INITIAL`,e[e.UPDATING=2]=`UPDATING`,e}({}),f1=Y(u1,0),p1={directors:fg.method.listDirectors,lans:t1.method.listLans,sans:s1.method.listSans,pools:r1.method.listPools,qosPolicies:a1.method.listQosPolicies,accessLists:h_.method.listAccessLists,templates:f1.method.listTemplates,users:p_.method.listUsers,servers:l1.method.listServers,profiles:u_.method.listProfiles,failovers:__.method.listFailovers},m1=Object.keys(p1),h1=1e3;async function g1(e,t,n){let{revision:r,nextPageToken:i,[e]:a}=await rm(p1[e],{pageSize:t,pageToken:n,staleOk:!0});return{items:a,revision:r,nextPageToken:i}}function _1(e){return e.slice(0,e.indexOf(`/`))}var e0=2e3,t0=n(btoa(`
twinrail/v1/traffic.proto\vtwinrail.v1""
GetTrafficRequest\r
limit (\r"Ç
\x07Traffic-
\badapters (\v2\x1B.twinrail.v1.AdapterTraffic+
\x07servers (\v2.twinrail.v1.ServerTraffic'
ports (\v2.twinrail.v1.PortTraffic7
missing_directors (\v2.twinrail.v1.MissingDirector"_
\rServerTraffic
server (	
sent_bits_per_second ( 
received_bits_per_second ("í
\vPortTraffic
\bdirector (	
device (	 
rails (2.twinrail.v1.Rail\f
lans (	
sent_bits_per_second ( 
received_bits_per_second (

speed_mbps\x07 (\r 
utilization_percent\b (\rH\0B
_utilization_percent"4
MissingDirector
\bdirector (	
\x07problem (	"_
GetHistoryRequest
\bresource (	
\bdirector (	&
span (2.twinrail.v1.HistorySpan"Á
\x07History'
step (\v2.google.protobuf.Duration*
points (\v2.twinrail.v1.History.Point(
marks (\v2.twinrail.v1.History.Mark7
missing_directors (\v2.twinrail.v1.MissingDirector«
Point(
time (\v2.google.protobuf.Timestamp
sent_bits_per_second ( 
received_bits_per_second (

latency_us (\rH\0
\bstall_ms (\rB\r
\v_latency_usP
Mark(
time (\v2.google.protobuf.Timestamp
\bfailover (	\f
text (	"
GetProfileHistoryRequest\f
name (	.

start_time (\v2.google.protobuf.Timestamp,
\bend_time (\v2.google.protobuf.Timestamp"¶\f
ProfileHistory.

start_time (\v2.google.protobuf.Timestamp,
\bend_time (\v2.google.protobuf.Timestamp'
step (\v2.google.protobuf.Duration1
points (\v2!.twinrail.v1.ProfileHistory.Point1
events (\v2!.twinrail.v1.ProfileHistory.Event
omitted_events (\r9

neighbours\x07 (\v2%.twinrail.v1.ProfileHistory.Neighbour7
missing_directors\b (\v2.twinrail.v1.MissingDirector¶
Point(
time (\v2.google.protobuf.Timestamp
\x07servers (	!
sent_bits_per_second (H\0%
received_bits_per_second (H%
written_bytes_per_second (H"
read_bytes_per_second (H

latency_us\x07 (H
\bstall_ms\b (H
	cpu_cores	 (H
\fmemory_bytes
 (H\x07
\fcpu_pressure\v (H\b
memory_pressure\f (H	
\vio_pressure\r (H

\bcheck_us (H\v

free_bytes (H\fB
_sent_bits_per_secondB\x1B
_received_bits_per_secondB\x1B
_written_bytes_per_secondB
_read_bytes_per_secondB\r
\v_latency_usB\v
	_stall_msB\f

_cpu_coresB
\r_memory_bytesB
\r_cpu_pressureB
_memory_pressureB
\f_io_pressureB\v
	_check_usB\r
\v_free_bytesë
Event(
time (\v2.google.protobuf.Timestamp3
kind (2%.twinrail.v1.ProfileHistory.EventKind
\bresource (	\f
text (	'
\bseverity (2.twinrail.v1.Severity,
\bend_time (\v2.google.protobuf.Timestamp\f
open\x07 (\b}
	Neighbour
\x07profile (	+
\bduration (\v2.google.protobuf.Duration2
\x07summary (\v2!.twinrail.v1.ProfileHistory.Point"
	EventKind
EVENT_KIND_UNSPECIFIED\0
EVENT_KIND_CHANGE
EVENT_KIND_MOVE
EVENT_KIND_PROBLEM
EVENT_KIND_FAILOVER*X
\vHistorySpan
HISTORY_SPAN_UNSPECIFIED\0
HISTORY_SPAN_HOUR
HISTORY_SPAN_DAY2ñ
TrafficServiceB

GetTraffic.twinrail.v1.GetTrafficRequest.twinrail.v1.TrafficB

GetHistory.twinrail.v1.GetHistoryRequest.twinrail.v1.HistoryW
GetProfileHistory%.twinrail.v1.GetProfileHistoryRequest\x1B.twinrail.v1.ProfileHistoryB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[H,r,lh,$,mg]),n0=e(t0,1),r0=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.CHANGE=1]=`CHANGE`,e[e.MOVE=2]=`MOVE`,e[e.PROBLEM=3]=`PROBLEM`,e[e.FAILOVER=4]=`FAILOVER`,e}({}),i0=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.HOUR=1]=`HOUR`,e[e.DAY=2]=`DAY`,e}({}),a0=Y(t0,0),o0=n(btoa(`
twinrail/v1/task.proto\vtwinrail.v1"
Task\f
name (	#
kind (2.twinrail.v1.TaskKind
\x07subject (	
target (	%
state (2.twinrail.v1.TaskState\r
actor (	.

start_time\x07 (\v2.google.protobuf.Timestamp,
\bend_time\b (\v2.google.protobuf.Timestamp
\x07summary	 (	
\bprogress
 (	%
\x07problem\v (\v2.twinrail.v1.Problem
	remaining\f (	(
\x07actions\r (2.twinrail.v1.TaskAction
parent (	
	dismissed (\b"^
ListTasksRequest
	page_size (

page_token (	
\bstale_ok (\b
	open_only (\b"b
ListTasksResponse 
tasks (\v2.twinrail.v1.Task
next_page_token (	

total_size ("0
GetTaskRequest\f
name (	
\bstale_ok (\b"M
DismissTaskRequest\f
name (	

request_id (	
\rvalidate_only (\b"<
DismissTaskResponse%
\x07outcome (\v2.twinrail.v1.Outcome*½
\bTaskKind
TASK_KIND_UNSPECIFIED\0
TASK_KIND_DEPLOYMENT
TASK_KIND_UNDEPLOYMENT
TASK_KIND_MOVE
TASK_KIND_EVACUATION
TASK_KIND_DRAIN
TASK_KIND_UPGRADE
TASK_KIND_REFILL\x07
TASK_KIND_REBOOT\b
TASK_KIND_CLUSTER_STOP	\x1B
TASK_KIND_CLUSTER_START

TASK_KIND_START\v
TASK_KIND_RESTART\f
TASK_KIND_STOP\r
TASK_KIND_PROVISIONING
TASK_KIND_SNAPSHOT
TASK_KIND_RESTORE
TASK_KIND_DELETION*¢
	TaskState
TASK_STATE_UNSPECIFIED\0
TASK_STATE_RUNNING
TASK_STATE_WAITING
TASK_STATE_SUCCEEDED
TASK_STATE_FAILED
TASK_STATE_CANCELLED*¢

TaskAction\x1B
TASK_ACTION_UNSPECIFIED\0
TASK_ACTION_RETRY
TASK_ACTION_FORCE
TASK_ACTION_CANCEL
TASK_ACTION_DISMISS
TASK_ACTION_UNDEPLOY2æ
\vTaskServiceJ
	ListTasks.twinrail.v1.ListTasksRequest.twinrail.v1.ListTasksResponse9
\x07GetTask\x1B.twinrail.v1.GetTaskRequest.twinrail.v1.TaskP
\vDismissTask.twinrail.v1.DismissTaskRequest .twinrail.v1.DismissTaskResponseB%
\vtwinrail.v1Ztwinrail/v1;twinrailv1bproto3`),[r,$,Z]),s0=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.DEPLOYMENT=1]=`DEPLOYMENT`,e[e.UNDEPLOYMENT=2]=`UNDEPLOYMENT`,e[e.MOVE=3]=`MOVE`,e[e.EVACUATION=4]=`EVACUATION`,e[e.DRAIN=5]=`DRAIN`,e[e.UPGRADE=6]=`UPGRADE`,e[e.REFILL=7]=`REFILL`,e[e.REBOOT=8]=`REBOOT`,e[e.CLUSTER_STOP=9]=`CLUSTER_STOP`,e[e.CLUSTER_START=10]=`CLUSTER_START`,e[e.START=11]=`START`,e[e.RESTART=12]=`RESTART`,e[e.STOP=13]=`STOP`,e[e.PROVISIONING=14]=`PROVISIONING`,e[e.SNAPSHOT=15]=`SNAPSHOT`,e[e.RESTORE=16]=`RESTORE`,e[e.DELETION=17]=`DELETION`,e}({}),c0=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.RUNNING=1]=`RUNNING`,e[e.WAITING=2]=`WAITING`,e[e.SUCCEEDED=3]=`SUCCEEDED`,e[e.FAILED=4]=`FAILED`,e[e.CANCELLED=5]=`CANCELLED`,e}({}),l0=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.RETRY=1]=`RETRY`,e[e.FORCE=2]=`FORCE`,e[e.CANCEL=3]=`CANCEL`,e[e.DISMISS=4]=`DISMISS`,e[e.UNDEPLOY=5]=`UNDEPLOY`,e}({}),u0=Y(o0,0);export{rg as $,m_ as A,rm as At,r_ as B,rc as Bt,r1 as C,sm as Ct,__ as D,rh as Dt,e1 as E,um as Et,u_ as F,Y as Ft,dg as G,b as Gt,e_ as H,r as Ht,c_ as I,q as It,lg as J,ug as K,z as Kt,s_ as L,od as Lt,p_ as M,tm as Mt,d_ as N,am as Nt,g_ as O,oh as Ot,l_ as P,nm as Pt,sg as Q,o_ as R,_l as Rt,i1 as S,hm as St,t1 as T,gm as Tt,gg as U,n as Ut,n_ as V,ic as Vt,hg as W,e as Wt,ig as X,og as Y,ag as Z,l1 as _,ih as _t,i0 as a,mh as at,o1 as b,dm as bt,a0 as c,hh as ct,h1 as d,ch as dt,ng as et,_1 as f,Z as ft,u1 as g,fm as gt,f1 as h,om as ht,c0 as i,dh as it,f_ as j,im as jt,h_ as k,_m as kt,e0 as l,$ as lt,d1 as m,pm as mt,s0 as n,eg as nt,r0 as o,gh as ot,g1 as p,lm as pt,fg as q,u0 as r,ph as rt,n0 as s,fh as st,l0 as t,cg as tt,m1 as u,uh as ut,c1 as v,ah as vt,n1 as w,th as wt,a1 as x,nh as xt,s1 as y,sh as yt,i_ as z,H as zt};