using Grid.Client;
using Orleans.Storage;

namespace Grid.OrleansProviders;

/// <summary>Options for a grain storage on the grid.</summary>
public sealed class GridGrainStorageOptions : IStorageProviderSerializerOptions
{
    /// <summary>Gets or sets the keyspace of the states. Null selects <c>orleans:NAME</c>, where NAME is the name of the storage.</summary>
    public string? Keyspace { get; set; }

    /// <summary>Gets or sets the durability of writes. Null selects the default from <see cref="GridClientOptions"/>.</summary>
    public Durability? Durability { get; set; }

    /// <summary>
    /// Gets or sets the serializer of the states. The default is the serializer registered under the storage's name, or else Orleans' JSON
    /// serializer, with which Grid also restores the zeros, nulls and collections of members that have initializers.
    /// </summary>
    public IGrainStorageSerializer GrainStorageSerializer { get; set; } = null!;
}
