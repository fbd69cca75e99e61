using System.Text;
using Grid.Commands.Transactions;
using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Tests how a call finds the keys that it has opened, with and without an index.</summary>
public sealed class OpenEntriesTests : IDisposable
{
    private static readonly string[] Keyspaces = ["a", "b", "c"];

    private readonly CommandRig _rig = new();

    public void Dispose() => _rig.Dispose();

    /// <summary>The same key has the same hash in every keyspace. The second call must not find the entries of the first.</summary>
    [Theory]
    [InlineData(3)]
    [InlineData(OpenEntries.MaxUnindexed)]
    [InlineData(OpenEntries.MaxUnindexed + 1)]
    [InlineData(OpenEntries.MaxUnindexed * 4)]
    public void Each_key_of_each_keyspace_has_one_entry_per_call(int count)
    {
        for (int call = 0; call < 2; call++)
        {
            Transaction transaction = _rig.Begin();
            Entry[] opened = [.. Enumerable.Range(0, count).Select(Open)];

            Assert.Equal(count, opened.Distinct().Count());
            Assert.Equal(opened, Enumerable.Range(0, count).Select(Open));
            Assert.Equal(opened, transaction.Entries);
            transaction.End();

            Entry Open(int number) =>
                transaction.Open(Keyspaces[number % Keyspaces.Length], Encoding.ASCII.GetBytes($"key{number / Keyspaces.Length}"));
        }
    }
}
