namespace Grid.Core.Tests.Commands.Differential;

/// <summary>Generates stream commands, and corrupts some of them.</summary>
internal sealed class StreamGenerator(Random random)
{
    /// <summary><c>a|b</c> is a choice, a comma joins words that stay together, and <c>?</c> marks an optional token.</summary>
    /// <remarks>Idle times are 0 or very long, and IDs are never generated from the clock, so no result depends on the time.</remarks>
    private static readonly string[] Templates = """
        XADD $key ?NOMKSTREAM $next f $value ?g,$value
        XADD $key $next f $value
        XADD $key $next f $value
        XADD $key $next f $value
        XADD $key MAXLEN,$length|MAXLEN,=,$length|MINID,$id|MAXLEN,$length,LIMIT,1 $next|$id|0-0 f $value
        XRANGE|XREVRANGE $key $bound $bound ?COUNT,$count
        XLEN $key
        XDEL $key $id ?$id ?$id
        XTRIM $key MAXLEN,$length|MINID,=,$id|MAXLEN,~,1000,LIMIT,$count|LIMIT,1
        XSETID $key $id|$last ?ENTRIESADDED,5000|ENTRIESADDED,-1 ?MAXDELETEDID,$id
        XREAD ?COUNT,$count STREAMS $key,$id|$key,$|$key,>|$key,$key,$id,$id
        XREADGROUP GROUP $group $consumer COUNT $count ?NOACK STREAMS $key,>|$key,>|$key,$key,>,>
        XREADGROUP GROUP $group $consumer ?COUNT,$count STREAMS $key,0|$key,$id|$key,$
        XGROUP CREATE $key $group $id|0|$ ?MKSTREAM ?ENTRIESREAD,-1|ENTRIESREAD,0
        XGROUP SETID $key $group $id|0|$|- ?ENTRIESREAD,-1|ENTRIESREAD,-2
        XGROUP CREATECONSUMER|CREATECONSUMER|DELCONSUMER $key $group $consumer
        XGROUP DESTROY,$key,g0|DESTROY,$key,other|NOTHING
        XACK $key $group $id ?$id ?$id
        XPENDING $key $group
        XPENDING $key $group ?IDLE,0|IDLE,900000000000000 $bound $bound $count ?$consumer
        XCLAIM $key $group $consumer 0|0|900000000000000 $id ?$id ?FORCE ?JUSTID ?RETRYCOUNT,$count ?LASTID,$id ?IDLE,0|TIME,5000
        XAUTOCLAIM $key $group $consumer 0|0|900000000000000 $bound ?COUNT,$count ?JUSTID
        XINFO STREAM $key ?FULL|FULL,COUNT,$count
        XINFO GROUPS,$key|CONSUMERS,$key,$group
        """.Split('\n');

    private int _time;

    public void Reset() => _time = 1;

    public string[] Next()
    {
        List<string> command = [];
        foreach (string token in Templates[random.Next(Templates.Length)].Split(' ').Where(token => token[0] != '?' || random.Next(2) == 0))
            command.AddRange(Pick(token.TrimStart('?').Split('|')).Split(',').Select(Fill));
        if (random.Next(12) == 0 && command.Count > 2)
            Corrupt(command);
        return [.. command];
    }

    private void Corrupt(List<string> command)
    {
        int index = random.Next(2, command.Count);
        if (random.Next(2) == 0)
            command[index] = Pick("x", "-1", "1-x", "(", "18446744073709551616");
        else if (command[0] is not ("XCLAIM" or "XAUTOCLAIM" or "XPENDING"))
            command.RemoveAt(index);
    }

    private string Fill(string word) => word switch
    {
        "$key" => random.Next(30) == 0 ? Pick("text", "missing") : Pick("s0", "s0", "s1"),
        "$group" => Pick("g0", "g1", "g1", "g10"),
        "$consumer" => Pick("ada", "bob", "b", ""),
        "$next" => $"{_time += random.Next(2)}-{Pick("*", "*", "*", "1")}",
        "$last" => $"{_time}-9",
        "$id" => $"{(random.Next(2) == 0 ? random.Next(_time + 1) : Math.Max(0, _time - random.Next(6)))}{Pick("", "-0", "-1", "-2")}",
        "$bound" => random.Next(2) == 0 ? Pick("-", "+") : Pick("", "(") + Fill("$id"),
        "$count" => $"{random.Next(-1, 9)}",
        "$length" => $"{(random.Next(30) == 0 ? 0 : random.Next(20, 200))}",
        "$value" => new string('v', random.Next(100)),
        _ => word,
    };

    private string Pick(params ReadOnlySpan<string> choices) => choices[random.Next(choices.Length)];
}
