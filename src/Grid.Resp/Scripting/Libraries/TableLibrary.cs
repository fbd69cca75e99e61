using Grid.Resp.Scripting.Runtime;

namespace Grid.Resp.Scripting.Libraries;

/// <summary>The <c>table</c> library of Lua 5.1.</summary>
internal static class TableLibrary
{
    public static void AddTo(LuaEnvironment environment) => environment.AddLibrary("table", new()
    {
        ["concat"] = Concat,
        ["foreach"] = static a => ForEach(a, a.Table(0).Pairs()),
        ["foreachi"] = static a => ForEach(a, Enumerable.Range(1, a.Table(0).Length).Select(i => ((LuaValue)i, a.Table(0)[i]))),
        ["getn"] = static a => a.Return(a.Table(0).Length),
        ["insert"] = Insert,
        ["maxn"] = MaxIndex,
        ["remove"] = Remove,
        ["sort"] = Sort,
    });

    private static int Concat(LuaArguments a)
    {
        (string separator, LuaTable table) = (a.Has(1) ? a.String(1) : "", a.Table(0));
        long last = a.Has(3) ? a.Integer(3) : table.Length;
        TextBuilder text = new();
        for (long i = a.Integer(2, fallback: 1); i <= last; i++)
        {
            text.Append(LuaValues.TryText(table[i])
                ?? throw ScriptError.At($"invalid value ({LuaValues.TypeOf(table[i])}) at index {i} in table for 'concat'"));
            if (i < last)
                text.Append(separator);
        }

        return a.Return(text.ToString());
    }

    private static int ForEach(LuaArguments a, IEnumerable<(LuaValue Key, LuaValue Value)> pairs)
    {
        LuaValue function = a.Function(1);
        foreach ((LuaValue key, LuaValue value) in pairs)
        {
            if (Sandbox.Current.Interpreter.Call(function, key, value) is { IsNil: false } result)
                return a.Return(result);
        }

        return a.Return();
    }

    private static int MaxIndex(LuaArguments a)
    {
        double max = 0;
        foreach ((LuaValue key, _) in a.Table(0).Pairs())
            max = key.IsNumber && key.Number > max ? key.Number : max;
        return a.Return(max);
    }

    private static int Insert(LuaArguments a)
    {
        LuaTable table = a.WritableTable(0);
        long end = table.Length + 1L;
        long position = a.Count switch { 2 => end, 3 => a.Integer(1), _ => throw ScriptError.At("wrong number of arguments to 'insert'") };
        for (long i = end; i > position; i--)
        {
            Sandbox.Current.Budget.Spend();
            table[i] = table[i - 1];
        }

        table[position] = a[a.Count - 1];
        return a.Return();
    }

    private static int Remove(LuaArguments a)
    {
        LuaTable table = a.WritableTable(0);
        int length = table.Length;
        int position = a.Integer(1, fallback: length);
        if (position < 1 || position > length)
            return a.Return();
        LuaValue removed = table[position];
        for (int i = position; i < length; i++)
        {
            Sandbox.Current.Budget.Spend();
            table[i] = table[i + 1];
        }

        table[length] = LuaValue.Nil;
        return a.Return(removed);
    }

    private static int Sort(LuaArguments a)
    {
        LuaTable table = a.WritableTable(0);
        new Sorter(table, a.Has(1) ? a.Function(1) : LuaValue.Nil).Sort(1, table.Length);
        return a.Return();
    }

    /// <summary>A quicksort around the median of three elements, which leaves equal elements in the same order as Lua 5.1 does.</summary>
    private readonly struct Sorter(LuaTable table, LuaValue comparison)
    {
        private readonly Sandbox _sandbox = Sandbox.Current;

        /// <summary>Recurses only into the smaller part, so the depth is logarithmic.</summary>
        public void Sort(int low, int high)
        {
            while (low < high)
            {
                int middle = low + ((high - low) / 2);
                Order(low, high);
                if (high - low > 1 && !Order(low, middle))
                    Order(middle, high);
                if (high - low <= 2)
                    return;
                int pivot = Partition(low, middle, high);
                bool isLeftSmaller = pivot - low < high - pivot;
                Sort(isLeftSmaller ? low : pivot + 1, isLeftSmaller ? pivot - 1 : high);
                (low, high) = isLeftSmaller ? (pivot + 1, high) : (low, pivot - 1);
            }
        }

        private int Partition(int low, int middle, int high)
        {
            LuaValue pivot = table[middle];
            Swap(middle, high - 1);
            for (int left = low, right = high - 1; ; Swap(left, right))
            {
                while (IsLess(table[++left], pivot))
                    ThrowUnless(left <= high);
                while (IsLess(pivot, table[--right]))
                    ThrowUnless(right >= low);
                if (right >= left)
                    continue;
                Swap(high - 1, left);
                return left;
            }
        }

        private static void ThrowUnless(bool isInRange)
        {
            if (!isInRange)
                throw ScriptError.At("invalid order function for sorting");
        }

        /// <summary>Swaps two elements if they are out of order, and returns whether it did.</summary>
        private bool Order(int first, int second)
        {
            bool isReversed = IsLess(table[second], table[first]);
            if (isReversed)
                Swap(first, second);
            return isReversed;
        }

        private void Swap(int first, int second) => (table[first], table[second]) = (table[second], table[first]);

        private bool IsLess(LuaValue left, LuaValue right)
        {
            _sandbox.Budget.Spend(4);
            return comparison.IsNil ? LuaOperators.IsLess(left, right) : _sandbox.Interpreter.Call(comparison, left, right).IsTrue;
        }
    }
}
