using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Links;
using Grid.Node.Primaries;
using Grid.Replication.Primary;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests what one turn of a primary sends to a stream that accepts all items immediately.</summary>
public sealed class TakenItemsTests
{
    private const int Values = 64;
    private const int ValueBytes = 128 << 10;
    private const int MostInOneTurn = 4;

    [Fact]
    public void A_link_that_catches_up_has_a_bounded_part_packed_in_each_turn_and_gets_everything_in_the_end()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 1, ReplicaTimeoutMs = 60_000 }) { StreamsTake = false };
        for (int i = 0; i < Values; i++)
            rig.Do(Op.Set($"k{i}", new string((char)('a' + (i % 26)), ValueBytes)));
        TakenItems taken = new();
        int seen = rig.Sent.Count;
        Assert.Equal(Grid.Replication.Links.AttachAnswer.Accepted, rig.Attach("b", change: request => request with { LogEnd = 1 }));
        Take();
        int first = rig.To("b", LinkItemKind.PackedMutations).Count();
        List<int> sent = [];
        bool more;
        do
        {
            int before = rig.Sent.Count;
            more = taken.Announce(rig, (reported, silo, attach) =>
            {
                reported.Core.OnSent(silo, attach, reported.Now);
                Take();
            });
            sent.Add(rig.Sent.Count - before);
        }
        while (more);

        SentItem last = rig.To("b", LinkItemKind.PackedMutations).Last();
        Assert.Equal(rig.Core.LogEnd, last.Head.B + last.Head.C - 1);
        Assert.All(sent, static count => Assert.InRange(count, 0, MostInOneTurn));
        Assert.InRange(sent.Count, (Values - first) / MostInOneTurn, Values);
        Assert.False(taken.Announce(0, static (_, _, _) => Assert.Fail("Nothing was left.")));

        void Take()
        {
            for (; seen < rig.Sent.Count; seen++)
                taken.Add(rig.Sent[seen].Silo, rig.Sent[seen].Head.Attach);
        }
    }

    /// <summary>This is the usual case after a write: each link was sent one item and has nothing pending.</summary>
    [Fact]
    public void Completions_without_further_work_share_one_turn()
    {
        TakenItems taken = new();
        for (int i = 0; i < 40; i++)
            taken.Add($"silo {i}", i);
        List<long> reported = [];
        Assert.False(taken.Announce(reported, static (list, _, attach) => list.Add(attach)));
        Assert.Equal(Enumerable.Range(0, 40).Select(static i => (long)i), reported);
    }
}
