using System.Diagnostics.CodeAnalysis;

namespace Grid.Silo.Metadata;

/// <summary>A stored value with its ETag. Replaces the null that some providers return for a missing value with an empty value.</summary>
internal sealed class StoredValue<T> : IGrainState<T>
    where T : class, new()
{
    private T _state = new();

    [AllowNull]
    public T State
    {
        get => _state;
        set => _state = value ?? new T();
    }

    public string? ETag { get; set; }

    public bool RecordExists { get; set; }
}
