using Grid.Client.Queries.Model;

namespace Grid.Client.Queries;

/// <summary>A serializer of Grid's own that writes JSON with other rules, for entries that share their keyspace with other types.</summary>
internal interface IQueryableSerializer : IGridSerializer
{
    /// <summary>The start of the keys of the entries that a query considers.</summary>
    string KeyPrefix { get; }

    /// <summary>The end of those keys.</summary>
    string KeySuffix { get; }

    /// <summary>Returns how the serializer stores a type.</summary>
    /// <exception cref="NotSupportedException">Its rules are not known.</exception>
    StoredType Describe(Type type);
}
