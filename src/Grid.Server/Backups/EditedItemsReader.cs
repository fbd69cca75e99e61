using Grid.Formats.Binary;
using Grid.Formats.Collections;

namespace Grid.Server.Backups;

/// <summary>Merges the original items of a collection, as they are read, with its edits.</summary>
internal sealed class EditedItemsReader
{
    private readonly IEnumerator<ItemRun> _runs;
    private readonly PieceBuilder _output;
    private bool _hasRun;
    private long _rank;

    public EditedItemsReader(EditedItems edits, PieceBuilder output)
    {
        (_runs, _output) = (edits.Runs().GetEnumerator(), output);
        _hasRun = _runs.MoveNext();
    }

    /// <summary>Processes the next original item.</summary>
    public void Add(Item item)
    {
        while (TryAddInserted())
        {
        }

        ItemRun run = _runs.Current;
        if (!_hasRun || _rank++ < run.First)
            return;
        _output.Add(run.Value is null ? item : new Item(item.Key, run.Value));
        if (_rank == run.First + run.Count)
            _hasRun = _runs.MoveNext();
    }

    /// <summary>Passes on the next item if it is an inserted one.</summary>
    public bool TryAddInserted()
    {
        if (!_hasRun || _runs.Current is not { Key: { } key, Value: var value })
            return false;
        _output.Add(new Item(key, value));
        _hasRun = _runs.MoveNext();
        return true;
    }

    /// <summary>Passes on the remaining items after the last original one.</summary>
    /// <exception cref="MalformedException">The edits refer to items that the collection does not have.</exception>
    public void End()
    {
        while (TryAddInserted())
        {
        }

        if (_hasRun && (_runs.Current.First > _rank || _runs.Current.First + _runs.Current.Count != EditedItems.OpenEnd))
            throw new MalformedException($"An edit does not fit a collection of {_rank} items.");
        _output.End();
    }
}
