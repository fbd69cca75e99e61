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
        Assert.Equal(
            "+OK *3 $9 subscribe $26 __Booksleeve_MasterChanged :1", client.Call("AUTH shop shop", "SUBSCRIBE __Booksleeve_MasterChanged"));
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

    /// <summary>A message on that channel makes clients reconnect, and one with a prefix is an ordinary topic.</summary>
    [Fact]
    public void The_channel_gives_no_access_to_a_topic()
    {
        using RespRig rig = new();
        rig.SetUsers("shop default=read", "boss *=all");
        RespRig.Client shop = rig.Connect();
        Assert.Equal(
            "+OK -NOPERM This user lacks the grant 'topic/__Booksleeve_MasterChanged=write'",
            shop.Call("AUTH shop shop", "PUBLISH __Booksleeve_MasterChanged *"));
        Assert.EndsWith(":1", shop.Call("SUBSCRIBE bank.__Booksleeve_MasterChanged"), StringComparison.Ordinal);

        Assert.Equal("+OK :0", rig.Connect().Call("AUTH boss boss", "PUBLISH bank.__Booksleeve_MasterChanged secret"));
        Assert.Empty(shop.Read());
    }
}
