using Grid.Client.Contracts.Operator;
using Grid.Formats.Mutations;
using Grid.Node.Copies;
using Grid.Replication.Log;

namespace Grid.Silo.Snapshots;

/// <summary>Finds the keyspaces that a run of a copy's mutations clears, and which of them a restore has cleared.</summary>
internal sealed class ClearFinder(HostedCopy hosted)
{
    private readonly HashSet<string> _cleared = [];
    private readonly HashSet<string> _replaced = [];

    /// <summary>The clears without a client since the last compound mutation. After a link's clears, one stores its position.</summary>
    private readonly List<string> _anonymous = [];

    public void Scan(ReadOnlySpan<byte> mutations)
    {
        while (!mutations.IsEmpty)
        {
            Mutation mutation = Mutation.Read(mutations);
            mutations = mutations[mutation.Length..];

            // The result is the number of removed entries, and is logged only with an origin.
            if (mutation.Kind == MutationKind.Clear && (mutation.Result > 0 || mutation.Origin.IsNone))
                AddClear(mutation.Keyspace, mutation.Origin.IsNone);
            else if (mutation.Kind == MutationKind.Compound && _anonymous.Count > 0)
                Attribute(mutation);
        }
    }

    public BackupLogRun AddTo(BackupLogRun run) => run with { Cleared = [.. _cleared], Replaced = [.. _replaced] };

    private void AddClear(int keyspace, bool isAnonymous)
    {
        string? name = hosted.Use(copy => copy.Store.Find(keyspace)?.Name ?? copy.Store.FormerNameOf(keyspace));
        if (name is null or StagingKeyspace.Name)
            return;
        _cleared.Add(name);
        _replaced.Remove(name);
        if (isAnonymous)
            _anonymous.Add(name);
    }

    private void Attribute(in Mutation next)
    {
        using HostedCopy.Scope locked = hosted.Enter();
        if (RestoreMarker.IsIn(next, locked.Copy.Store))
            _replaced.UnionWith(_anonymous);
        _anonymous.Clear();
    }
}
