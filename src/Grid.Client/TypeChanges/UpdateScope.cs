using System.Buffers;
using System.Text;
using System.Text.Json;
using Grid.Client.Serialization;

namespace Grid.Client.TypeChanges;

/// <summary>The place in an entry from which a value is read, or to which it is written.</summary>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Key">The entry's key.</param>
/// <param name="Field">A hash field, empty for the entry's own value, or null for an element without a stable address.</param>
internal readonly record struct ValuePlace(string Keyspace, byte[] Key, byte[]? Field)
{
    /// <summary>Whether a write inserts an element, and therefore replaces none.</summary>
    public bool IsInsertion { get; init; }

    public (string Keyspace, string Key) Entry => (Keyspace, Encoding.Latin1.GetString(Key));

    public string? FieldName => Field is null ? null : Encoding.Latin1.GetString(Field);
}

/// <summary>
/// One read-modify-write: an attempt of an update or a transaction, or a run of a procedure. It holds the unknown members of the values
/// that it reads, and adds them to those that it writes. Thread-safe.
/// </summary>
/// <remarks>Its memory is proportional to its reads, and ends with it.</remarks>
internal sealed class UpdateScope
{
    private static readonly AsyncLocal<UpdateScope?> Ambient = new();

    private readonly Lock _lock = new();

    /// <summary>The values that were read without unknown members. One that moves must not inherit those of its new place.</summary>
    private HashSet<object>? _complete;
    private Dictionary<(string Keyspace, string Key), EntryReads>? _entries;
    private Origins? _origins;
    private volatile bool _hasEnded;

    /// <summary>The scope of the calling <c>UpdateAsync</c>, or null. It is ambient so that it passes through decorators.</summary>
    public static UpdateScope? Current => Ambient.Value is { _hasEnded: false } scope ? scope : null;

    /// <summary>Begins a scope that is <see cref="Current"/> until it is disposed, unless the type has no members.</summary>
    public static Lifetime BeginFor<T>() => new(UnknownMembers.ArePossible<T>() ? Ambient.Value = new UpdateScope() : null);

    /// <summary>Releases the values, because a timer or a task that started meanwhile can retain an ambient scope.</summary>
    public void End()
    {
        lock (_lock)
        {
            _hasEnded = true;
            _complete = null;
            _entries = null;
            _origins = null;
        }
    }

    /// <summary>Returns a form that reads and writes the values of a place as part of this scope.</summary>
    public Form<T> Track<T>(Form<T> form, ValuePlace place, TypeGuard guard) => new TrackedForm<T>(this, form, place, guard);

    /// <summary>Records the removal of a field, or of the entry if the place has none. The next write there starts a new value.</summary>
    public void Forget(ValuePlace place)
    {
        lock (_lock)
        {
            if (place.FieldName is { } field)
                _entries?.GetValueOrDefault(place.Entry)?.Fields[field] = [];
            else
                _entries?.Remove(place.Entry);
        }
    }

    private void OnRead<T>(ValuePlace place, T value, ValueNode? origin)
    {
        lock (_lock)
        {
            if (origin is not null)
            {
                (_origins ??= new()).Add(origin);
                (_entries ??= []).TryAdd(place.Entry, new EntryReads());
            }
            else if (value is not (null or ValueType))
            {
                (_complete ??= new(ReferenceEqualityComparer.Instance)).Add(value);
            }

            _entries?.GetValueOrDefault(place.Entry)?.Add(place.FieldName, typeof(T), origin);
        }
    }

    /// <returns>A description of a member that was lost, or null.</returns>
    private string? Write<T>(Form<T> form, ValuePlace place, T value, IBufferWriter<byte> destination)
    {
        lock (_lock)
        {
            if (_origins is null || value is null)
            {
                form.Write(value, destination);
                return null;
            }

            bool inherits = !place.IsInsertion && _complete?.Contains(value) is not true;
            EntryReads? reads = inherits ? _entries!.GetValueOrDefault(place.Entry) : null;
            (ValueNode? replaced, ValueNode[] candidates) = reads?.Find(place.FieldName, typeof(T)) ?? (null, []);
            byte[] bytes = form.Encode(value);
            bool isOwnForm = form.Effective is JsonForm<T> { HasDefaultContract: true } or CodecForm<T>;
            if (!isOwnForm || bytes is not [(byte)'{' or (byte)'[', ..])
            {
                destination.Write(bytes);
                ValueNode? origin = _origins.Find(value) ?? replaced ?? Array.Find(candidates, static one => one.FirstUnknown is not null);
                return origin?.FirstUnknown is { } member ? JsonMerge.DescribeUnwritable(member) : null;
            }

            using Utf8JsonWriter writer = new(destination, JsonSettings.Writer);
            JsonMerge merge = new(_origins, writer);
            ValueNode node = new(JsonElement.Parse(bytes), value, typeof(T));
            if (replaced is null)
                merge.WriteElements([node], candidates.Where(static candidate => candidate.IsComposite));
            else
                merge.Write(node, replaced);
            return merge.Loss;
        }
    }

    /// <summary>Ends an ambient scope.</summary>
    internal readonly struct Lifetime(UpdateScope? scope) : IDisposable
    {
        public void Dispose() => scope?.End();
    }

    /// <summary>The values with unknown members that were read from one entry, by the type that they were read as.</summary>
    private sealed class EntryReads
    {
        private readonly List<(Type Type, ValueNode Origin)> _elements = [];

        public Dictionary<string, Dictionary<Type, ValueNode?>> Fields { get; } = [];

        public void Add(string? field, Type type, ValueNode? origin)
        {
            if (field is not null)
            {
                Fields.TryAdd(field, []);
                Fields[field][type] = origin;
            }
            else if (origin is not null)
            {
                _elements.Add((type, origin));
            }
        }

        /// <summary>Returns the value that a write replaces or, if its field was not read, the elements that it may replace.</summary>
        public (ValueNode? Replaced, ValueNode[] Candidates) Find(string? field, Type type) =>
            field is not null && Fields.TryGetValue(field, out Dictionary<Type, ValueNode?>? known)
                ? (known.GetValueOrDefault(type), [])
                : (null, [.. _elements.Where(element => element.Type == type).Select(static element => element.Origin)]);
    }

    private sealed class TrackedForm<T>(UpdateScope scope, Form<T> form, ValuePlace place, TypeGuard guard) : Form<T>
    {
        public override T Read(ReadOnlySpan<byte> source)
        {
            T value = form.Read(source);
            scope.OnRead(place, value, UnknownMembers.Find(form, source, value));
            return value;
        }

        public override void Write(T value, IBufferWriter<byte> destination)
        {
            if (scope.Write(form, place, value, destination) is { } loss)
                guard.OnLoss($"keyspace '{place.Keyspace}'", typeof(T), loss);
        }
    }
}
