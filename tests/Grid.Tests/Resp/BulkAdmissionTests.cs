using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests that commands with many keys on several shards take turns.</summary>
public sealed class BulkAdmissionTests : IDisposable
{
    private const int Keys = 256;
    private const int Turns = 16;

    private readonly RespRig _rig = new();

    public void Dispose() => _rig.Dispose();

    [Fact]
    public void A_waiting_command_keeps_its_order_and_delays_no_other_connection()
    {
        Start(Turns);
        RespRig.Client late = _rig.Connect();
        late.Send(SetMany(Turns), $"GET a{Turns}:0");
        Assert.Equal(Turns, _rig.InFlight.Length);
        _rig.Connect().Send("MSET a 1 b 2");
        Assert.Equal(Turns + 1, _rig.InFlight.Length);

        _rig.RunAll();
        _rig.Time.AdvanceTo(_rig.Time.NowMs + 1);
        _rig.RunAll();
        Assert.Equal("+OK $1 v", late.Read());
    }

    [Theory]
    [InlineData("+OK", Turns)]
    [InlineData("-OOM full", Turns)]
    [InlineData("-TRYAGAIN no primary", (3 * Turns) - 1)]
    public void A_reply_starts_the_next_command_and_an_outage_starts_all(string reply, int inFlight)
    {
        Start(3 * Turns);
        _rig.Run(_rig.InFlight[0], $"{reply}\r\n");
        _rig.Time.AdvanceTo(_rig.Time.NowMs + 1);
        Assert.Equal(inFlight, _rig.InFlight.Length);
    }

    [Fact]
    public void A_closed_connection_returns_its_turn()
    {
        foreach (RespRig.Client client in Start(2 * Turns))
            client.Session.Dispose();
        _rig.RunAll();
        _rig.Time.AdvanceTo(_rig.Time.NowMs + 1);
        _rig.RunAll();
        Start(Turns);
        Assert.Equal(Turns, _rig.InFlight.Length);
    }

    [Fact]
    public void Commands_within_one_shard_need_no_turn()
    {
        for (int i = 0; i < 2 * Turns; i++)
            _rig.Connect().Send(SetMany(i, shards: "a"));
        Assert.Equal(2 * Turns, _rig.InFlight.Length);
    }

    private static string SetMany(int call, string shards = "ab") =>
        $"MSET {string.Join(' ', Enumerable.Range(0, Keys).Select(key => $"{shards[key % shards.Length]}{call}:{key} v"))}";

    private RespRig.Client[] Start(int calls)
    {
        RespRig.Client[] clients = [.. Enumerable.Range(0, calls).Select(_ => _rig.Connect())];
        for (int i = 0; i < calls; i++)
            clients[i].Send(SetMany(i));
        return clients;
    }
}
