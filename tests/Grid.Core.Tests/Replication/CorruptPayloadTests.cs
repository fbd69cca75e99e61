using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Mutations;
using Grid.Replication.Replica;
using Grid.Replication.Sessions;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Checks that any invalid snapshot payload is reported as corrupt.</summary>
public sealed class CorruptPayloadTests
{
    /// <summary>Covers every position, from keyspace numbers to value bytes. An internal error would surface as an exception.</summary>
    [Fact]
    public void Every_flipped_bit_in_a_plaintext_payload_is_corruption_and_not_an_internal_error()
    {
        SessionTable table = new();
        table.Open(0, 5, 1, 2);
        table.Record(new MutationOrigin(0, 3, 2), 1, false, 4, 5, 6);
        byte[] payload = ReplicaRig.Payload(4, sessions: table.Pack(), second: "other");
        Dictionary<ReplicaEvent, int> reported = [];
        PagePool pages = new();
        for (int bit = 0; bit < payload.Length * 8; bit++)
        {
            ReplicaRig rig = new ReplicaRig(pages: pages).Attach();
            byte[] corrupt = [.. payload];
            corrupt[bit / 8] ^= (byte)(1 << (bit % 8));
            rig.Announce(5, 4);
            rig.Piece(5, corrupt);
            if (rig.Core.Load is not null)
                rig.End(5, 4);
            ReplicaEvent what = Assert.Single(rig.Events, e => e.What.IsFailedLoad()).What;
            reported[what] = reported.GetValueOrDefault(what) + 1;
            rig.Wait(5000);
            Assert.Equal(what == ReplicaEvent.LoadOverLimit ? 0 : 5, rig.LastAttach.FailedSnapshot);
            Assert.Empty(rig.Installed);
            rig.Core.Copy.Dispose();
        }

        Assert.True(reported[ReplicaEvent.LoadCorrupt] > payload.Length * 4, string.Join(", ", reported));
    }
}
