using Grid.Formats.Queries;

namespace Grid.Commands.Unique;

/// <summary>Caches a reader for each unique index, until the set of indexes changes.</summary>
internal sealed class UniqueReaders
{
    private readonly Dictionary<IndexDefinition, UniqueValueReader> _readers = new(ReferenceEqualityComparer.Instance);
    private UniqueIndexes? _indexes;

    /// <summary>Returns the reader of one of the <paramref name="current"/> indexes.</summary>
    public UniqueValueReader Of(IndexDefinition index, UniqueIndexes? current)
    {
        if (_indexes != current)
        {
            _readers.Clear();
            _indexes = current;
        }

        if (!_readers.TryGetValue(index, out UniqueValueReader? reader))
            _readers.Add(index, reader = new UniqueValueReader(index));
        return reader;
    }
}
