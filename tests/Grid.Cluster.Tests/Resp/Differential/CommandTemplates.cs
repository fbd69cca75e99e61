namespace Grid.Cluster.Tests.Resp.Differential;

/// <summary>The grammar of generated commands.</summary>
/// <remarks>
/// <c>a|b</c> is a choice, <c>[ ]</c> is optional, <c>{ }</c> repeats, and <c>$name</c> is a placeholder of <see cref="CommandGenerator"/>.
/// A template that starts with <c>!</c> is never corrupted, because the result could then be unspecified or depend on the platform. No
/// expiry is near the present, so that no result depends on the time.
/// </remarks>
internal static class CommandTemplates
{
    public static string[] All { get; } = """
        DEL|UNLINK $key [ $key ]
        EXISTS|TOUCH $key [ $key $key ]
        TYPE|PERSIST|TTL|PTTL|EXPIRETIME|PEXPIRETIME $key
        RENAME|RENAMENX $key $key
        COPY $key $key [ REPLACE ]
        !EXPIRE|PEXPIRE $key 900000000|900000000|0|-5|x|9223372036854775807 [ NX|XX|x ]
        EXPIREAT $key 5000000000|5000000001|5000000002|1 [ NX|XX|GT|LT ] [ XX|GT|LT ]
        PEXPIREAT $key 5000000000499|5000000000500|5000000001000|1 [ NX|XX|GT|LT ]
        SORT|SORT_RO $list|$set|$zset [ ALPHA ] [ LIMIT $index $index ] [ ASC|DESC ] [ GET #|s*|r*->f|none ] [ GET #|w* ]
        !SORT $list|$set|$zset [ BY w*|r*->f ] [ DESC ] [ GET #|w* ] [ STORE $list ]
        !MSET $weightKey $score { $weightKey $score }
        !HSET $rowKey f $score
        !SORT $list|$zset ALPHA [ LIMIT $count $count ] [ STORE $list ]
        !SORT ordered BY nosort [ LIMIT $count $count ] [ DESC ]
        !RPUSH ordered $member
        GET|STRLEN|GETDEL|INCR|DECR $string
        SET $string $value [ NX|XX ] [ GET ] [ EX|PX 900000000 ] [ KEEPTTL ]
        SET $string $value [ EXAT|PXAT 5000000000000 ] [ NX|XX ]
        !SET $string $value [ IFEQ $value ] [ GET ]
        GETEX $string [ EX|PX 900000000 ] [ PERSIST ]
        GETEX $string EXAT|PXAT 5000000000000
        SETNX|GETSET|APPEND $string $value
        SETEX|PSETEX $string 900000000 $value
        MGET $key { $string }
        MSET|MSETNX $string $value [ $string $value ]
        !MSETEX 2|2|2|3|0 $string $value $string $value [ NX|XX ] [ PXAT 5000000000000 ] [ KEEPTTL ]
        DELIFEQ $string $value
        GETRANGE|SUBSTR $string $index $index
        SETRANGE $string $count $value
        INCRBY|DECRBY $string $integer
        !INCRBYFLOAT float 1.5|-0.25|3|1e3|-7.125|x|inf|nan
        LCS $string $string [ LEN ] [ IDX ] [ MINMATCHLEN $count ] [ WITHMATCHLEN ]
        GETBIT $string $bit
        SETBIT $string $bit 0|1
        BITCOUNT $string [ $index $index [ BYTE|BIT ] ]
        BITPOS $string 0|1 [ $index [ $index [ BYTE|BIT ] ] ]
        BITOP AND|OR|XOR|NOT $string $string [ $string ]
        BITFIELD $string [ OVERFLOW WRAP|SAT|FAIL ] SET|INCRBY $width $bit|#1 $operand [ GET $width $bit ] [ INCRBY $width $bit $operand ]
        BITFIELD|BITFIELD_RO $string GET $width $bit|#2 [ SET u8 0 1 ]
        HSET|HMSET $hash $member $value { $member $value }
        HSETNX $hash $member $value
        HGET|HEXISTS|HSTRLEN $hash $member
        HMGET|HDEL $hash $member { $member }
        HLEN|HGETALL|HKEYS|HVALS $hash
        HINCRBY $hash $member $integer
        !HINCRBYFLOAT floats a|b 1.5|-0.25|3|1e3|x|inf
        HRANDFIELD $hash [ $index [ WITHVALUES ] ]
        !HSCAN $hash 0|0|0|x COUNT 100000|100000|100000|0 [ MATCH $pattern ] [ NOVALUES ]
        !HEXPIRE|HPEXPIRE $hash 900000000|900000000|0|-5|x [ NX|XX ] FIELDS 2|2|2|3 $member $member
        !HEXPIREAT $hash 5000000000|5000000001|5000000002|1 [ NX|XX|GT|LT ] FIELDS 3 $member $member $member
        !HPEXPIREAT $hash 5000000000000|5000000001000 [ NX|XX|GT|LT ] FIELDS 1 $member
        !HTTL|HPTTL|HEXPIRETIME|HPEXPIRETIME|HPERSIST|HGETDEL $hash FIELDS 2|2|2|1 $member $member
        !HGETEX $hash [ EXAT 5000000000|1 ] [ PERSIST ] FIELDS 2 $member $member
        !HSETEX $hash [ NX|XX ] [ FNX|FXX ] [ KEEPTTL ] FIELDS 2 $member $value $member $value
        !HSETEX $hash [ FNX|FXX ] PXAT 5000000000000|5000000002000|1 FIELDS 2 $member $value $member $value
        LPUSH|RPUSH $list $member { $member }
        LPUSH|RPUSH|LPUSHX|RPUSHX $list $member [ $index ]
        LPOP|RPOP $list [ $count ]
        LLEN $list
        LRANGE|LRANGE|LTRIM $list $index $index
        LINDEX $list $index
        LSET|LREM $list $index $member
        LINSERT $list BEFORE|AFTER $member $member
        LPOS $list $member [ RANK 1|2|-1|-2 ] [ COUNT $count ] [ MAXLEN $count ]
        LMOVE $list $list LEFT|RIGHT LEFT|RIGHT
        BLMOVE $list $list LEFT|RIGHT LEFT|RIGHT $timeout
        RPOPLPUSH $list $list
        BRPOPLPUSH $list $list $timeout
        BLPOP|BRPOP $list [ $list ] $timeout
        LMPOP 2 $list $list LEFT|RIGHT [ COUNT $count ]
        BLMPOP $timeout 2 $list $list LEFT|RIGHT [ COUNT $count ]
        SADD $set $member { $member }
        SADD|SREM|SMISMEMBER $set $member { $member }
        SCARD|SMEMBERS $set
        SISMEMBER $set $member
        SRANDMEMBER $set [ $index ]
        SPOP $set [ $count ]
        SMOVE $set $set $member
        SUNION|SINTER|SDIFF|SUNIONSTORE|SINTERSTORE|SDIFFSTORE $set $set [ $set ]
        SINTERCARD 2 $set $set [ LIMIT $count ]
        !SSCAN $set 0 COUNT 100000 [ MATCH $pattern ]
        ZADD $zset $score $member { $score $member }
        ZADD $zset [ NX|XX ] [ GT|LT ] [ CH ] $score $member { $score $member }
        ZADD $zset [ NX|XX|GT|LT ] INCR $score $member
        ZINCRBY $zset $score $member
        ZREM|ZMSCORE $zset $member { $member }
        ZCARD $zset
        ZSCORE $zset $member
        ZRANK|ZREVRANK $zset $member [ WITHSCORE ]
        ZRANDMEMBER $zset [ $index [ WITHSCORES ] ]
        ZPOPMIN|ZPOPMAX $zset [ $count ]
        BZPOPMIN|BZPOPMAX $zset [ $zset ] $timeout
        ZMPOP 2 $zset $zset MIN|MAX [ COUNT $count ]
        BZMPOP $timeout 2 $zset $zset MIN|MAX [ COUNT $count ]
        ZRANGE $zset $index $index [ REV ] [ WITHSCORES ]
        ZREVRANGE $zset $index $index [ WITHSCORES ] [ LIMIT 0 1 ]
        ZRANGE $zset $bound $bound BYSCORE [ REV ] [ LIMIT $count $index ] [ WITHSCORES ]
        ZRANGEBYSCORE|ZREVRANGEBYSCORE $zset $bound $bound [ WITHSCORES ] [ LIMIT $count $index ]
        ZCOUNT|ZCOUNT|ZREMRANGEBYSCORE $zset $bound $bound
        ZREMRANGEBYRANK $zset $index $index
        ZRANGESTORE $zset $zset $index $index [ REV ]
        ZRANGESTORE $zset $zset $bound $bound BYSCORE [ REV ] [ LIMIT $count $index ]
        !ZADD lex 0 $member { 0 $member }
        ZRANGE lex $lex $lex BYLEX [ REV ] [ LIMIT $count $index ] [ WITHSCORES ]
        ZRANGEBYLEX|ZREVRANGEBYLEX lex $lex $lex [ LIMIT $count $index ]
        ZLEXCOUNT|ZLEXCOUNT|ZREMRANGEBYLEX lex $lex $lex
        ZRANGESTORE $zset lex $lex $lex BYLEX [ REV ]
        ZUNION|ZINTER 2 $zset $zset|$set [ WEIGHTS $weight $weight ] [ AGGREGATE SUM|MIN|MAX ] [ WITHSCORES ]
        ZUNIONSTORE|ZINTERSTORE $zset 2 $zset|$set $zset [ WEIGHTS $weight $weight ] [ AGGREGATE SUM|MIN|MAX ]
        ZDIFF 2 $zset $zset|$set [ WITHSCORES ]
        ZDIFFSTORE $zset 2 $zset|$set $zset
        ZINTERCARD 2 $zset $zset|$set [ LIMIT $count ]
        !ZSCAN $zset 0 COUNT 100000 [ MATCH $pattern ] [ NOSCORES ]
        !PFADD p0|p1|p2 { $value }
        !PFCOUNT|PFCOUNT|PFMERGE p0|p1|p2 { p0|p1|p2 }
        !GEOADD g0|g1 [ NX|XX ] [ CH ] $longitude $latitude $member { $longitude $latitude $member }
        !GEOADD g0|g1 [ NX ] [ XX ] 1|181|x 2|-86 $member [ 3 ]
        !GEOPOS|GEOHASH g0|g1 { $member }
        !GEODIST g0|g1 $member $member [ m|km|FT|mi|x ]
        !GEORADIUS|GEORADIUS_RO g0|g1 $longitude $latitude $length m|km|mi ASC|DESC [ COUNT $count ] [ WITHDIST ] [ WITHHASH ] [ WITHCOORD ]
        !GEORADIUS g0|g1 $longitude $latitude $length km [ COUNT $count ] STORE|STOREDIST found [ WITHDIST ]
        !GEORADIUSBYMEMBER|GEORADIUSBYMEMBER_RO g0|g1 $member $length km ASC [ WITHDIST ]
        !GEOSEARCH g0|g1 FROMLONLAT $longitude $latitude BYBOX $length $length km|ft ASC|DESC [ COUNT $count ] [ WITHDIST ] [ WITHCOORD ]
        !GEOSEARCH g0|g1 BYPOLYGON 3|3|4 $longitude $latitude $longitude $latitude $longitude $latitude ASC [ WITHDIST ]
        !GEOSEARCHSTORE found g0|g1 FROMMEMBER $member BYRADIUS $length km [ STOREDIST ]
        """.Split('\n');
}
