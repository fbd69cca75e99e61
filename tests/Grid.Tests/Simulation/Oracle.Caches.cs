using System.Text;
using Grid.Client.Near;
using Grid.Formats.Binary;
using Grid.Formats.Mutations;

namespace Grid.Tests.Simulation;

/// <content>Checks the rules of src/docs/internals/near-cache.md for every entry with which a holder would answer.</content>
internal sealed partial class Oracle
{
    /// <summary>With more holders, each step checks only this many of them.</summary>
    private const int HoldersPerStep = 6;

    private IEnumerable<(string Holder, NearEntry Entry, string Keyspace, string Key)> CachedEntries()
    {
        int count = Math.Min(world.Holders.Count, HoldersPerStep);
        for (int i = 0; i < count; i++)
        {
            SimHolder holder = world.Holders[(int)((world.Steps + i) % world.Holders.Count)];
            foreach (NearEntry entry in holder.Answerable(shard))
                yield return (holder.Cache.HolderName, entry, entry.Shard.Keyspace.Name, Encoding.UTF8.GetString(entry.Key));
        }
    }

    private void CheckCaches()
    {
        if (world.Plan.Primary.LeasedCaches is null || HasHoles || !_terms.TryGetValue(_committed.Epoch, out Term? term))
            return;
        long committed = _committed.Offset;
        long visible = Math.Max(committed, term.Readers.Visible);
        foreach ((string holder, NearEntry entry, string keyspace, string key) in CachedEntries())
        {
            Require(
                term.Times.Was(keyspace, key, visible, visible, state => state.Version == entry.Version),
                $"C3: {holder} answers {keyspace}/{key} with version {entry.Version:x}, which is outdated at {visible}");

            // An abort in the uncommitted tail has released its keys already.
            Require(
                committed < term.End || !term.Model.Transactions.WrittenKeysBetween(committed, committed).Contains((keyspace, key)),
                $"C5: {holder} answers {keyspace}/{key}, which a prepared transaction writes");

            // A holder learns of a jump of its primary's clock with the next lease. A real silo's expiry clock slews instead.
            SimSilo primary = term.Readers.Primary;
            bool hasJumped = world.NowMs - primary.ClockJumpedAtMs <= 2 * world.Plan.Primary.CacheLeaseMs;
            Require(
                hasJumped || !primary.Up || entry.ExpiryUnixMs == 0 || entry.ExpiryUnixMs > world.Now(primary).UnixMs
                    || _terms.Keys.Max() > term.Epoch,
                $"C2: {holder} answers {keyspace}/{key}, which has expired on its primary's clock");
        }
    }

    /// <summary>Checks that no holder has the keys of a transaction that may be serialized before its home has logged it.</summary>
    private void CheckNotCached(Term term, byte[] changes)
    {
        if (world.Plan.Primary.LeasedCaches is null || IsSuperseded(term.Epoch))
            return;
        HashSet<(string?, string)> changed = [];
        for (SpanReader reader = new(changes); reader.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref reader);
            changed.Add((term.Model.Names.GetValueOrDefault(change.Keyspace), Encoding.UTF8.GetString(change.Key)));
        }

        foreach ((string holder, _, string keyspace, string key) in CachedEntries())
            Require(!changed.Contains((keyspace, key)), $"C6: {holder} answers {keyspace}/{key} while a write of it is validated");
    }
}
