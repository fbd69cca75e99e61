using Grid.Resp.Hosting;
using Grid.Resp.Sessions;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests which connections are asked to select their primary again, and when.</summary>
public sealed class ReconfigureNoticeTests
{
    [Fact]
    public void Only_a_lost_silo_causes_notices_which_need_no_permission_and_end()
    {
        using RespRig first = new();
        using RespRig second = new(joins: first);
        RespRig.Client other = first.Connect();
        other.Call("PSUBSCRIBE *");
        first.SetUsers("shop default=read");
        RespRig.Client client = first.Connect();
        Assert.StartsWith("+OK -NOPERM", client.Call("AUTH shop shop", "SUBSCRIBE __Booksleeve_MasterChanged"), StringComparison.Ordinal);
        ReconfigureNotices notices = new(first.Server);
        RespNode local = first.Node.Topology.Local;

        Assert.Empty(SecondsOfNotices(first.Node.Topology));
        Assert.Equal([2, 4, 8, 16, 32, 64, 128], SecondsOfNotices(new Topology([local], local)));
        Assert.Empty(SecondsOfNotices(first.Node.Topology));
        Assert.Empty(other.Read());

        List<int> SecondsOfNotices(Topology topology)
        {
            List<int> seconds = [];
            for (int elapsed = 0; elapsed < 600; elapsed++)
            {
                notices.Update(topology);
                if (client.Read() == "*3 $7 message $26 __Booksleeve_MasterChanged $1 *")
                    seconds.Add(elapsed);
                first.Time.AdvanceTo(first.Time.NowMs + 1000);
            }

            return seconds;
        }
    }
}
