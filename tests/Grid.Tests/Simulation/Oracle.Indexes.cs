using System.Text;
using Grid.Formats.Collections;
using Grid.Formats.Queries;
using Grid.Replication.Copies;
using Grid.Storage;
using Grid.Storage.Collections;
using Grid.Storage.SecondaryIndexes;

namespace Grid.Tests.Simulation;

/// <content>Builds indexes in small slices while the copies change, and checks that each one equals an index built from the data.</content>
internal sealed partial class Oracle
{
    private static readonly IndexDefinition ByText = new([Grid.Formats.Queries.Term.Member(QueryField.Of(FieldType.Text))]);

    private static readonly Dictionary<string, IndexDefinition[]> Indexes = new() { ["ks0"] = [ByText], [SimCommands.Bank] = [ByText] };

    private void CheckIndexes(ShardCopy copy, PathModel model)
    {
        if (!world.Plan.Commands || copy.State != CopyState.Complete)
            return;
        copy.Store.UpdateIndexes(Indexes, maxEntries: 2);
        foreach (Keyspace keyspace in copy.Store.Keyspaces.Where(static keyspace => keyspace.Indexes is [{ IsReady: true }]))
        {
            SecondaryIndex index = keyspace.Indexes[0];
            TreeReader reader = index.Read();
            List<(string Key, string Value)> items = [];
            for (long rank = 0; rank < index.Count; rank++)
            {
                Item item = reader.At(rank);
                items.Add((Encoding.UTF8.GetString(item.Value), Encoding.UTF8.GetString(item.Key[1..item.Key.IndexOf((byte)0)])));
            }

            IEnumerable<(string, string)> expected = model.Entries.Where(entry => entry.Key.Keyspace == keyspace.Id)
                .Select(static entry => (entry.Key.Key, entry.Value.Value))
                .OrderBy(static entry => entry.Value, StringComparer.Ordinal).ThenBy(static entry => KeyHash.Compute(Encoding.UTF8.GetBytes(entry.Key)));
            Require(items.SequenceEqual(expected), $"4: the index of {keyspace.Name} in {copy.Name} differs from its entries");
            world.Count("IndexChecked");
        }
    }
}
