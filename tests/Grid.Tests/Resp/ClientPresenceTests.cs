using Grid.Client.Operations;
using Grid.Resp.Sessions;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests which commands of a closed connection still run.</summary>
public sealed class ClientPresenceTests : IDisposable
{
    private static readonly long StallMs = (long)ClientPresence.StallTime.TotalMilliseconds;

    private readonly RespRig _rig = new();
    private readonly RespRig.Client _client;

    public ClientPresenceTests() => _client = _rig.Connect();

    private Interest?[] Interests => [.. _rig.Calls.Select(static call => call.Recipient?.Interest)];

    public void Dispose() => _rig.Dispose();

    [Fact]
    public void Stalled_pops_of_a_closed_connection_are_withdrawn_and_its_other_writes_are_not()
    {
        _client.Send("LPOP a", "zpopmin b", "RPOPLPUSH c g", "RPUSH d x");
        Pass(StallMs + 1);
        Assert.Equal([Interest.UntilDeadline, Interest.UntilDeadline, Interest.UntilDeadline, null], Interests);
        _client.Session.EndInput();
        Assert.Equal([Interest.Gone, Interest.Gone, Interest.Gone, null], Interests);
    }

    [Fact]
    public void A_client_that_only_finished_sending_keeps_its_pops_until_a_reply_is_late()
    {
        _client.Send("SET a 1", "SET b 1", "SET c 1", "LPOP d");
        _client.Session.EndInput();
        foreach (string call in new[] { "SET a", "SET b" })
        {
            Pass(StallMs);
            _rig.Run(call);
        }

        Assert.Equal([null, Interest.UntilDeadline], Interests);
        Pass(StallMs + 1);
        _rig.Run("SET c");
        Assert.Equal([Interest.Gone], Interests);
    }

    [Fact]
    public void A_stopping_port_delivers_pops_until_it_closes_the_connection()
    {
        _client.Send("LPOP a");
        _client.Session.EndInput(isPortStopping: true);
        Pass(StallMs + 1);
        Assert.Equal([Interest.UntilDeadline], Interests);
        _client.Session.Dispose();
        Assert.Equal([Interest.Gone], Interests);
    }

    private void Pass(long ms) => _rig.Time.AdvanceTo(_rig.Time.NowMs + ms);
}
