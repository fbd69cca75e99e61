using System.Buffers;
using System.Numerics;
using System.Runtime.CompilerServices;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>A Lua table: an array for the keys from 1 up, and a hash table with chains inside its own nodes for the other keys.</summary>
/// <remarks>
/// Scripts can observe the layout: it decides the order of <c>pairs</c> and the length of a table with holes. The table therefore places
/// keys, and grows, at the same moments as in Lua 5.1. Not thread-safe.
/// </remarks>
internal sealed class LuaTable
{
    private const int MaxArrayBits = 26;
    private const int None = -1;
    private const int BytesPerElement = 16;
    private const int BytesPerNode = 40;
    private const int LargeSize = 256;
    private const int MaxPooledElements = 1 << 15;

    private LuaValue[] _array = [];
    private Node[] _nodes = [];

    /// <summary>No node at or above this index is free. A node keeps its key when its value becomes nil, until the table is resized.</summary>
    private int _freeBelow;

    public LuaTable(int elements = 0, int fields = 0)
    {
        if (elements > 0 || fields > 0)
            Resize(elements, fields);
    }

    /// <summary>The places of the keys from 1 up that are in the array, for filling a new table.</summary>
    public Span<LuaValue> Elements => _array;

    public LuaTable? Metatable { get; set; }

    /// <summary>Whether scripts are forbidden to change the table. The interpreter and the libraries check this.</summary>
    public bool IsReadOnly { get; set; }

    /// <summary>Whether <see cref="LibraryState"/> must learn of assignments.</summary>
    public bool IsLibraryState { get; set; }

    /// <summary>The result of <c>#</c>: an index whose element exists and whose next does not, or 0.</summary>
    public int Length
    {
        get
        {
            (long present, long absent) = (0, _array.Length);
            if (absent == 0 || !_array[^1].IsNil)
            {
                for ((present, absent) = (absent, absent + 1); !this[absent].IsNil; absent *= 2)
                {
                    present = absent;
                    if (2 * absent > int.MaxValue - 2)
                        return CountLeadingElements();
                }
            }

            while (absent - present > 1)
            {
                long middle = (present + absent) / 2;
                (present, absent) = this[middle].IsNil ? (present, middle) : (middle, absent);
            }

            return (int)present;
        }
    }

    /// <summary>Gets or sets a value without metamethods.</summary>
    public LuaValue this[LuaValue key]
    {
        get
        {
            int index = ArrayIndexOf(key);
            if ((uint)index < (uint)_array.Length)
                return _array[index];
            return _nodes.Length > 0 && FindNode(key.WithHash()) is not None and int node ? _nodes[node].Value : default;
        }

        set => SlotOf(key) = value;
    }

    /// <summary>Returns the place for a key's value, and adds the key if it is missing. The next added key invalidates the place.</summary>
    /// <exception cref="ScriptError">The key is nil or NaN.</exception>
    public ref LuaValue SlotOf(LuaValue key)
    {
        int index = ArrayIndexOf(key);
        if ((uint)index < (uint)_array.Length)
            return ref _array[index];
        if (key.IsNil || (key.IsNumber && double.IsNaN(key.Number)))
            throw ScriptError.At(key.IsNil ? "table index is nil" : "table index is NaN", level: 0);
        key = key.WithHash();
        int node = FindNode(key);
        if (node != None || (node = AddNode(key)) != None)
            return ref _nodes[node].Value;
        Grow(key);
        return ref SlotOf(key);
    }

    /// <summary>Stores the values of a constructor after a number of earlier ones.</summary>
    public void SetElements(int offset, ReadOnlySpan<LuaValue> values)
    {
        if (offset + values.Length > _array.Length)
            Resize(offset + values.Length, _nodes.Length);
        LuaValues.Copy(values, _array.AsSpan(offset));
    }

    /// <summary>Returns the number of elements before the first nil.</summary>
    public int CountLeadingElements()
    {
        int count = 0;
        while (!this[count + 1].IsNil)
            count++;
        Sandbox.Current.Budget.Spend(count);
        return count;
    }

    /// <summary>Replaces a key with the next one, or nil with the first, and returns false at the end.</summary>
    /// <exception cref="ScriptError">The key is not in the table.</exception>
    public bool MoveNext(ref LuaValue key, out LuaValue value)
    {
        int first = key.IsNil ? 0
            : ArrayIndexOf(key) is var index && (uint)index < (uint)_array.Length ? index + 1
            : FindNode(key.WithHash()) is not None and int node ? _array.Length + node + 1
            : throw ScriptError.At("invalid key to 'next'", level: 0);
        (int position, int end) = (first, _array.Length + _nodes.Length);
        for (value = default; value.IsNil && position < end; position++)
            value = position < _array.Length ? _array[position] : _nodes[position - _array.Length].Value;
        if (position - first > LargeSize)
            Sandbox.Current.Budget.Spend(position - first);
        key = value.IsNil ? default : position <= _array.Length ? position : _nodes[position - 1 - _array.Length].Key;
        return !value.IsNil;
    }

    /// <summary>Lists the keys and values in the order of <c>pairs</c>, within the script's limits.</summary>
    public IEnumerable<(LuaValue Key, LuaValue Value)> Pairs()
    {
        for (LuaValue key = default; MoveNext(ref key, out LuaValue value);)
        {
            Sandbox.Current.Budget.Spend();
            yield return (key, value);
        }
    }

    /// <summary>Returns the key minus 1 if it is an integer, and otherwise an index that is in no array.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int ArrayIndexOf(in LuaValue key) =>
        key.IsNumber && double.ConvertToIntegerNative<int>(key.Number) is var integer && integer == key.Number ? integer - 1 : None;

    /// <summary>Returns the node at which the chain of a key starts.</summary>
    private int HomeOf(in LuaValue key)
    {
        uint mask = (uint)_nodes.Length - 1;
        if (key.AsString is not null)
            return (int)(key.Hash & mask);
        if (!key.IsNumber)
            return (int)((key.Type == LuaType.Boolean ? key.IsTrue ? 1 : 0 : RuntimeHelpers.GetHashCode(key.Reference)) & mask);
        long bits = key.Number == 0 ? 0 : BitConverter.DoubleToInt64Bits(key.Number);
        return (int)(((uint)bits + (uint)(bits >> 32)) % (mask | 1));
    }

    private int FindNode(in LuaValue key)
    {
        Node[] nodes = _nodes;
        if (nodes.Length == 0 || key.IsNil)
            return None;
        bool isString = key.AsString is not null;
        int node = isString ? (int)key.Hash & (nodes.Length - 1) : HomeOf(key);
        for (int probes = 1; node != None && !(isString ? nodes[node].Key.IsString(key) : nodes[node].Key.Is(key)); probes++)
        {
            node = nodes[node].Next;
            if (probes % LargeSize == 0)
                Sandbox.Current.Budget.Spend(LargeSize);
        }

        return node;
    }

    /// <summary>Adds a key, unless no node is free. A key from another chain that occupies the new key's home moves away.</summary>
    private int AddNode(in LuaValue key)
    {
        if (_nodes.Length == 0)
            return None;
        int home = HomeOf(key);
        if (!_nodes[home].Value.IsNil)
        {
            do
            {
                if (_freeBelow == 0)
                    return None;
            }
            while (!_nodes[--_freeBelow].Key.IsNil);
            int free = _freeBelow, previous = HomeOf(_nodes[home].Key);
            if (previous == home)
            {
                _nodes[free] = new Node { Key = key, Next = _nodes[home].Next };
                return _nodes[home].Next = free;
            }

            while (_nodes[previous].Next != home)
                previous = _nodes[previous].Next;
            (_nodes[previous].Next, _nodes[free]) = (free, _nodes[home]);
            _nodes[home] = new Node { Next = None };
        }

        _nodes[home].Key = key;
        return home;
    }

    /// <summary>Makes room for a key. The array gets the largest power of two that would be more than half full.</summary>
    private void Grow(in LuaValue newKey)
    {
        // Bucket b counts the integer keys above 2^(b-1), up to 2^b.
        Span<int> buckets = stackalloc int[MaxArrayBits + 1];
        int keys = Count(buckets, ArrayIndexOf(newKey));
        for (int i = 0; i < _array.Length; i++)
            keys += _array[i].IsNil ? 0 : Count(buckets, i);
        foreach (ref Node node in _nodes.AsSpan())
            keys += node.Value.IsNil ? 0 : Count(buckets, ArrayIndexOf(node.Key));
        (int size, int inArray) = (0, 0);
        for (int bits = 0, total = 0; bits <= MaxArrayBits && (1 << bits) / 2 < keys; bits++)
        {
            total += buckets[bits];
            if (total > (1 << bits) / 2)
                (size, inArray) = (1 << bits, total);
        }

        Resize(size, keys - inArray);

        static int Count(Span<int> buckets, int index)
        {
            if ((uint)index < 1 << MaxArrayBits)
                buckets[32 - BitOperations.LeadingZeroCount((uint)index)]++;
            return 1;
        }
    }

    private void Resize(int elements, int fields)
    {
        (LuaValue[] oldArray, Node[] oldNodes) = (_array, _nodes);
        fields = (int)BitOperations.RoundUpToPowerOf2((uint)fields);
        if (elements + fields > LargeSize)
        {
            Sandbox.Current.Budget.Spend(elements + fields);
            Sandbox.Current.Budget.Allocate((elements == oldArray.Length ? 0 : (long)elements * BytesPerElement) + ((long)fields * BytesPerNode));
        }

        if (elements != oldArray.Length)
        {
            _array = IsPooled(elements) ? ArrayPool<LuaValue>.Shared.Rent(elements) : new LuaValue[elements];
            LuaValues.Copy(oldArray.AsSpan(0, Math.Min(elements, oldArray.Length)), _array);
        }

        (_nodes, _freeBelow) = (fields == 0 ? [] : new Node[fields], fields);
        foreach (ref Node node in _nodes.AsSpan())
            node.Next = None;
        for (int i = elements; i < oldArray.Length; i++)
        {
            if (!oldArray[i].IsNil)
                this[i + 1] = oldArray[i];
        }

        for (int i = oldNodes.Length - 1; i >= 0; i--)
        {
            ref Node old = ref oldNodes[i];
            if (old.Value.IsNil)
                continue;

            // The keys are distinct, so a string needs no search.
            if (old.Key.AsString is not null && AddNode(old.Key) is not None and int node)
                _nodes[node].Value = old.Value;
            else
                this[old.Key] = old.Value;
        }

        if (oldArray != _array && IsPooled(oldArray.Length))
            ArrayPool<LuaValue>.Shared.Return(oldArray, clearArray: true);
    }

    /// <summary>A growing table passes through every power of two, for which the pool has arrays of exactly that length.</summary>
    private static bool IsPooled(int elements) => elements is > LargeSize and <= MaxPooledElements && int.IsPow2(elements);

    private struct Node
    {
        public LuaValue Key;
        public LuaValue Value;
        public int Next;
    }
}
